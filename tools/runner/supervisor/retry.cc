#include "conclave/runner/supervisor/retry.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "conclave/base/os/stop.h"
#include "conclave/runner/exit_status.h"

namespace conclave::runner {

void retry(const std::stop_token& stop, Instant deadline,
           const std::function<std::optional<Duration>()>& attempt) {
  while (const std::optional<Duration> pause = attempt()) {
    const Duration left = deadline - BootClock::now();
    if (left <= Duration(0) || !sleep_for(std::min(*pause, left), stop)) return;
  }
}

Result<std::optional<int>> poll_store(const PollOptions& options,
                                      const std::function<Result<std::optional<int>>()>& poll) {
  static constexpr Duration kInterval = std::chrono::seconds(1);
  Result<std::optional<int>> polled = std::optional<int>();
  std::string told;
  bool has_answered = false;
  retry({}, options.deadline, [&]() -> std::optional<Duration> {
    const Instant began = BootClock::now();
    polled = poll();
    const Instant now = BootClock::now();
    if ((polled && polled->has_value()) || now >= options.deadline) return std::nullopt;
    if (polled) {
      has_answered = true;
      told.clear();
      // Poll less often if a poll is slow, as it is when it reads all hosts of a large fleet.
      return std::clamp<Duration>(10 * (now - began), kInterval, 10 * kInterval);
    }
    const Error& error = polled.error();
    const bool is_gone = error.code == Errc::not_found && !options.subject.empty();
    const bool passes = is_gone || status_of(error.code) == ExitStatus::unreachable;
    if (!has_answered || !passes) return std::nullopt;
    const std::string awaited = is_gone ? options.subject : "the store";
    if (std::exchange(told, awaited) != awaited) {
      options.say("waiting for " + awaited + ": " + error.message);
    }
    return kInterval;
  });
  return polled;
}

}  // namespace conclave::runner
