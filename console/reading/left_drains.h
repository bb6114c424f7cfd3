#pragma once

#include <string>
#include <utility>
#include <vector>

#include "conclave/console/reading/key_cache.h"
#include "conclave/console/reading/store_state.h"

namespace conclave::console {

// Finds the instances that a rollout has drained, although no upgrade is at work on their machine
// any more. Returns findings with the names of their services. Pure.
std::vector<std::pair<std::string, summary::Finding>> find_left_drains(const KeyCache& keys,
                                                                       const Items& services);

}  // namespace conclave::console
