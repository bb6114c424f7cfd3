#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "conclave/console/reading/key_cache.h"
#include "conclave/console/reading/store_state.h"

namespace conclave::console {

// An election's own summary cannot tell that a candidate is absent because a rollout is upgrading
// its machine, so the summary advises the operator to forget that candidate. For such an election,
// and for a member that is away, this adds the findings that replace those about the absence.
void find_planned_absences(const KeyCache& keys, const StoreState& state, std::int64_t now_ms,
                           std::vector<Finding>& found);

// Whether `found` has a replacement for this finding of the item `name`.
bool is_replaced(const summary::Finding& finding, Section section, const std::string& name,
                 const std::vector<Finding>& found);

}  // namespace conclave::console
