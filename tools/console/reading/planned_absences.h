#pragma once

#include <string>
#include <vector>

#include "conclave/console/reading/key_cache.h"
#include "conclave/console/reading/store_state.h"

namespace conclave::console {

// An election's own summary cannot tell that a candidate is absent because a rollout is upgrading
// its machine, so the summary advises the operator to forget that candidate. For each election with
// such a candidate, this adds the findings that replace the summary's findings about absences.
void find_planned_absences(const KeyCache& keys, const StoreState& state,
                           std::vector<Finding>& found);

// Whether `found` has a replacement for this finding of the election `name`.
bool is_replaced(const summary::Finding& finding, const std::string& name,
                 const std::vector<Finding>& found);

}  // namespace conclave::console
