#pragma once

#include <stop_token>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/console/acting/action.h"
#include "conclave/store/store.h"

namespace conclave::console {

// Performs the action by calling the recipe, and adds the compares of guard_of() to each
// transaction that writes. It blocks, for up to 20 s in a hand-over. Returns mismatch if the state
// that the page showed has changed, or any error of guard_of() or the recipe. May set `warning`.
Result<void> carry_out(Store& store, const Action& action, std::string& warning,
                       const std::stop_token& stop = {});
// Performs an action on all instances of a host. `guard` comes from guard_of_host(). A transaction
// changes at most 64 instances, so a failure may leave only some changed. The error then says so.
Result<void> carry_out_on_host(Store& store, const Action& action, const HostTarget& target,
                               const std::vector<Compare>& guard);

Error changed_meanwhile();

}  // namespace conclave::console
