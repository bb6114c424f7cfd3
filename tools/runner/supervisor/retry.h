#pragma once

#include <functional>
#include <optional>
#include <stop_token>
#include <string>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"

namespace conclave::runner {

// Calls `attempt` repeatedly. Each call returns the pause before the next call, or nullopt to stop.
// The loop also ends at a stop request, or after a final call at `deadline`.
void retry(const std::stop_token& stop, Instant deadline,
           const std::function<std::optional<Duration>()>& attempt);

struct PollOptions {
  // Names what is polled, such as "the rollout". If it is empty, not_found is an error. Otherwise
  // polling continues after not_found, because hosts rewrite their keys after a wipe or a restore.
  std::string subject{};
  Instant deadline = Instant::max();
  std::function<void(const std::string&)> say{};  // prints a notice; it is called once per outage
};

// Calls `poll`, which reads the store, about once a second until it returns an exit status. Outages
// after the first successful call are retried. Returns nullopt at the deadline.
Result<std::optional<int>> poll_store(const PollOptions& options,
                                      const std::function<Result<std::optional<int>>()>& poll);

}  // namespace conclave::runner
