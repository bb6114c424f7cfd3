#pragma once

#include <stop_token>

#include "conclave/base/result.h"
#include "conclave/console/acting/action.h"
#include "conclave/store/store.h"

namespace conclave::console {

// Does it by the recipe's own call, and adds the action's guard to each transaction of that call.
// For an action on a host the caller compares `seen` first.
//
// Blocks; for a hand-over 20 s at most. Errors: mismatch: what the page showed has changed; those
// of guard_of() and of the recipe.
Result<void> carry_out(Store& store, const Action& action, const std::stop_token& stop = {});

Error changed_meanwhile();

}  // namespace conclave::console
