#pragma once

#include <vector>

#include "conclave/console/reading/key_cache.h"
#include "conclave/console/reading/store_state.h"

namespace conclave::console {

// Finds the instances and candidates that a rollout drained and did not put back into service,
// although their host is not being upgraded any more. The function is pure.
std::vector<Finding> find_left_drains(const KeyCache& keys, const StoreState& state);

}  // namespace conclave::console
