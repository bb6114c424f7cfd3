#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <stop_token>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/session/claim.h"

namespace conclave::session {

// Blocking wrappers around Claim, for the public handles.

struct ClaimWait {
  std::stop_token stop{};  // ends the wait
  // wait_for() calls this on the waiting thread when it finds another contender ahead, whenever
  // that contender changes, and every `status_interval`. May be empty.
  std::function<void(Duration waited)> on_status{};
  std::chrono::milliseconds status_interval{5000};
};

// Starts the claim and blocks until it is granted. Errors: those with which its machine ends.
Result<void> wait_for(const std::shared_ptr<Claim>& claim, const ClaimWait& options);

// Blocks until the claim is given back, `timeout` at most.
Result<void> release(const std::shared_ptr<Claim>& claim, Duration timeout);

}  // namespace conclave::session
