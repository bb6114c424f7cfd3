#pragma once

#include <vector>

#include "conclave/console/reading/key_cache.h"
#include "conclave/console/reading/store_state.h"

namespace conclave::console {

// Finds the instances and the candidates that a rollout has drained, although no upgrade is at work
// on their machine any more. Pure.
std::vector<Finding> find_left_drains(const KeyCache& keys, const StoreState& state);

}  // namespace conclave::console
