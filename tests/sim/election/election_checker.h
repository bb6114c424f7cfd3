#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/election/election.h"
#include "conclave/election/failover/candidate/candidate_machine.h"

#include "tests/sim/recipes/simulation.h"
#include "tests/sim/recipes/store_trace.h"

namespace conclave::sim {

inline constexpr const char* kElectionName = "db";
inline constexpr const char* kMaster = "services/db/leader";
inline constexpr const char* kReplicas = "services/db-replica/";

election::Snapshot snapshot_of(const election::Keys& keys, const ModelStore& store);
}  // namespace conclave::sim
