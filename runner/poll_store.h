#pragma once

#include <algorithm>
#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <thread>
#include <utility>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/runner/exit_status.h"

namespace conclave::runner {

struct PollOptions {
  // "the rollout": what to wait for if it is gone, since hosts bring it back to a store that was
  // wiped or restored. Empty: its absence is an error.
  std::string subject{};
  Instant deadline = Instant::max();
  std::function<void(const std::string&)> say{};  // gets one line for each outage
};

// Calls `poll`, which reads the store, about once a second until it returns an exit status. Once it
// has succeeded, outages are waited out. Returns nullopt at the deadline.
inline Result<std::optional<int>> poll_store(
    const PollOptions& options, const std::function<Result<std::optional<int>>()>& poll) {
  std::string told;
  for (bool has_answered = false;;) {
    const Instant began = BootClock::now();
    Result<std::optional<int>> polled = poll();
    const Instant now = BootClock::now();
    if ((polled && polled->has_value()) || now >= options.deadline) return polled;
    Duration pause = std::chrono::seconds(1);
    if (polled) {
      has_answered = true;
      told.clear();
      // A status reads all hosts, so that of a large fleet is read less often.
      pause = std::clamp<Duration>(10 * (now - began), pause, 10 * pause);
    } else {
      const Error& error = polled.error();
      const bool is_gone = error.code == Errc::not_found && !options.subject.empty();
      const bool passes = is_gone || status_of(error.code) == ExitStatus::unreachable;
      if (!has_answered || !passes) return polled;
      const std::string awaited = is_gone ? options.subject : "the store";
      if (std::exchange(told, awaited) != awaited) {
        options.say("waiting for " + awaited + ": " + error.message);
      }
    }
    std::this_thread::sleep_for(std::min<Duration>(pause, options.deadline - now));
  }
}

}  // namespace conclave::runner
