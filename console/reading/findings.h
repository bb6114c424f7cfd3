#pragma once

#include <string>
#include <vector>

#include "conclave/console/reading/store_state.h"

namespace conclave::console {

// A finding with the item that it is about.
struct Finding : summary::Finding {
  Section section = Section::cluster;
  std::string name{};  // of the member, the rollout and so on; empty: the whole section
};

// Problems first, then by section and name. Pure.
std::vector<Finding> findings_of(const StoreState& state);

}  // namespace conclave::console
