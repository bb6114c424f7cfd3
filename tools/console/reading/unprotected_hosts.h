#pragma once

#include <vector>

#include "conclave/console/reading/key_cache.h"
#include "conclave/console/reading/store_state.h"

namespace conclave::console {

// Adds a notice for each rollout that admitted a host without checking the quorum of the cluster or
// election that the host takes part in. The function is pure.
void find_unprotected_hosts(const KeyCache& keys, const StoreState& state,
                            std::vector<Finding>& found);

}  // namespace conclave::console
