#pragma once

#include <string>
#include <vector>

#include "conclave/failover/stored/entries.h"
#include "conclave/rollout/rules/groups.h"

namespace conclave::runner {

// Where a candidate runs. Its VALUE names its machine if it is an address, with or without a port.
// Set `is_shared` if other candidates may have the same VALUE, as they do with a virtual address.
rollout::Location location_of(const election::Entry& entry, bool is_shared);

// The candidates of an election as a group of a rollout. `kvs` are the keys below its root. Pure.
rollout::Group election_group(const std::string& name, const std::vector<KeyValue>& kvs,
                              const rollout::KnownMachine& machine);

}  // namespace conclave::runner
