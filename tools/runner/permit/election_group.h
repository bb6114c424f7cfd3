#pragma once

#include <functional>
#include <string>
#include <vector>

#include "conclave/rollout/groups.h"

namespace conclave::runner {

// The machine on which a rollout's host runs.
struct OwnMachine {
  std::string host_name{};
  std::function<bool(const std::string& host)> has{};  // takes a canonical name or address
};

// The candidates of an election as a group of a rollout. `kvs` are the keys below its root. Pure.
rollout::Group election_group(const std::string& name, const std::vector<KeyValue>& kvs,
                              const OwnMachine& machine);

}  // namespace conclave::runner
