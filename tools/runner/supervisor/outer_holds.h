#pragma once

#include <optional>
#include <string>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/runner/supervisor/supervisor.h"
#include "conclave/session/own_hold.h"
#include "conclave/session/queue.h"

// Detects whether this process runs under another conclave's locks or permits (*outer holds*). An
// outer hold lasts until this process exits, so waiting for it would deadlock.
namespace conclave::runner {

bool has_outer_holds();
// Whether `key` belongs to a lock or permit that this process runs under.
bool is_outer_hold(const std::string& key);

// Tells COMMAND, through `variables`, that it runs under the holds with these keys.
void pass_on_holds(const SupervisorOptions& options, const std::vector<std::string>& keys,
                   Variables& variables);

// Returns the error for waiting on an outer hold. `what` names it, such as "the lock deploy".
Error outer_hold_error(const std::string& what);

// Returns `acquire(options)`, but fails instead of waiting for an outer hold for ever. `describe`
// gets the WaitStatus, and returns the lock's name for the error.
template <class Describe, class Acquire>
auto wait_unless_nested(const AcquireOptions& options, Describe describe, Acquire acquire) {
  if (!has_outer_holds()) return acquire(options);
  const auto refusal_of = [&describe](const WaitStatus& status) -> std::optional<Error> {
    if (!status.holder || !is_outer_hold(status.holder->key)) return std::nullopt;
    return outer_hold_error(describe(status));
  };
  return session::acquire_unless_own(options, refusal_of, acquire);
}

}  // namespace conclave::runner
