#pragma once

#include <functional>
#include <optional>
#include <stop_token>
#include <string>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"

namespace conclave::runner {

// The runner's retry loop. Calls `attempt`, and calls it again after each pause that it returns.
// Ends when it returns none, at a stop request, or after a last call at `deadline`.
void retry(const std::stop_token& stop, Instant deadline,
           const std::function<std::optional<Duration>()>& attempt);

struct PollOptions {
  // "the rollout": what to wait for if it is gone, since hosts bring it back to a store that was
  // wiped or restored. Empty: its absence is an error.
  std::string subject{};
  Instant deadline = Instant::max();
  std::function<void(const std::string&)> say{};  // gets one line for each outage
};

// Calls `poll`, which reads the store, about once a second until it returns an exit status. Once it
// has succeeded, outages are waited out. Returns nullopt at the deadline.
Result<std::optional<int>> poll_store(const PollOptions& options,
                                      const std::function<Result<std::optional<int>>()>& poll);

}  // namespace conclave::runner
