#pragma once

#include <string>
#include <vector>

#include "conclave/failover/stored/entries.h"
#include "conclave/rollout/rules/groups.h"

namespace conclave::runner {

// Returns where a candidate runs. A VALUE that is an address, with or without a port, identifies
// the machine. Set `is_shared` if other candidates may have the same VALUE, such as a virtual IP.
rollout::Location location_of(const election::Entry& entry, bool is_shared);

// Returns an election's candidates as a rollout group. `kvs` are the keys below the election root.
rollout::Group election_group(const std::string& name, const std::vector<KeyValue>& kvs,
                              const rollout::LocatedHost& machine);

}  // namespace conclave::runner
