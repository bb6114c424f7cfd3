#pragma once

#include <stop_token>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/console/acting/action.h"
#include "conclave/store/store.h"

namespace conclave::console {

// Performs the action by calling the recipe, and adds the compares of guard_of() to each
// transaction that writes. It blocks, for up to 20 s in a hand-over. Returns mismatch if the state
// that the page showed has changed, or any error of guard_of() or the recipe.
Result<void> carry_out(Store& store, const Action& action, const std::stop_token& stop = {});
// Performs an action on a host, guarded by guard_of_host(). Each transaction changes up to 64
// instances. If several are needed and one fails, the error says whether some were applied.
Result<void> carry_out_on_host(Store& store, const Action& action,
                               const std::vector<Compare>& guard);

Error changed_meanwhile();

}  // namespace conclave::console
