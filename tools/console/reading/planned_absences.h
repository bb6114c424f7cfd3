#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "conclave/console/reading/key_cache.h"
#include "conclave/console/reading/store_state.h"

namespace conclave::console {

// Reports the candidates and members that are absent because a rollout is upgrading their host.
// These findings replace the usual ones, because an election's own summary does not know about
// rollouts and would wrongly advise the operator to forget the candidate.
void find_planned_absences(const KeyCache& keys, const StoreState& state, std::int64_t now_ms,
                           std::vector<Finding>& found);

// Returns true if `found` contains a finding that replaces `finding` of the item `name`.
bool is_replaced(const summary::Finding& finding, Section section, const std::string& name,
                 const std::vector<Finding>& found);

}  // namespace conclave::console
