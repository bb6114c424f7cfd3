#pragma once

#include <stop_token>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/console/acting/action.h"
#include "conclave/store/store.h"

namespace conclave::console {

// Does it by the recipe's own call, and adds the action's guard to each transaction of that call.
//
// Blocks; for a hand-over 20 s at most. Errors: mismatch: what the page showed has changed; those
// of guard_of() and of the recipe.
Result<void> carry_out(Store& store, const Action& action, const std::stop_token& stop = {});
// The same for an action on a host, with the compares of guard_of_host(). Up to 64 instances change
// in one transaction. More take several, each guarded; an error says if some were carried out.
Result<void> carry_out_on_host(Store& store, const Action& action,
                               const std::vector<Compare>& guard);

Error changed_meanwhile();

}  // namespace conclave::console
