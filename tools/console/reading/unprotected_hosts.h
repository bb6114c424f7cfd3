#pragma once

#include <vector>

#include "conclave/console/reading/key_cache.h"
#include "conclave/console/reading/store_state.h"

namespace conclave::console {

// Adds a notice for each rollout that has admitted the machine of a member or of a candidate
// without a look at that group. Pure.
void find_unprotected_hosts(const KeyCache& keys, const StoreState& state,
                            std::vector<Finding>& found);

}  // namespace conclave::console
