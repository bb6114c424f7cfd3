#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <stop_token>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/base/timeout.h"
#include "conclave/session/turn/claim.h"

namespace conclave::session {

// Blocking wrappers around Claim, for the public handles.

struct ClaimWait {
  std::stop_token stop{};  // ends the wait
  // wait_for() calls this on the waiting thread when it finds another contender ahead, whenever
  // that contender changes, and every `status_interval`. `stale`: it is time to read the queue
  // again. Returns the number of keys that the store has walked for that read. May be empty.
  std::function<std::int64_t(Duration waited, bool stale)> on_status{};
  std::chrono::milliseconds status_interval{5000};
};

// How long a waiter goes by what it has read of a queue of so many keys. The time grows with the
// queue, so that what an idle waiter costs the store does not.
Duration status_lifetime(std::int64_t keys);

// The time between two reports of a waiter, for any `status_interval` that a user may give.
Duration status_pause(Timeout interval);

// Starts the claim and blocks until it is granted. Errors: those with which its machine ends.
Result<void> wait_for(const std::shared_ptr<Claim>& claim, const ClaimWait& options);

// Blocks until the claim is given back, `timeout` at most.
Result<void> release(const std::shared_ptr<Claim>& claim, Duration timeout);

}  // namespace conclave::session
