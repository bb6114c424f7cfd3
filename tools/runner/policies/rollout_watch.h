#pragma once

#include <chrono>
#include <functional>
#include <string>

#include "conclave/rollout/rollout_state.h"
#include "conclave/runner/supervisor/supervisor.h"

namespace conclave::runner {

struct RolloutWatchOptions {
  SupervisorOptions supervisor{};
  std::string name{};
  std::string exec{};  // the shell command to run for each event, or empty
  std::chrono::milliseconds exec_timeout{};
  Variables environment{};                                 // extra variables for `exec`
  std::function<std::string(const RolloutEvent&)> text{};  // formats an event, including a newline
  std::function<int(const RolloutEvent&)> print{};  // prints an event; returns an exit status
};

// Prints each event of the rollout and runs `options.exec` for it, until a signal arrives or
// printing fails. Call this while the process has one thread.
Result<Outcome> watch_rollout(const RolloutWatchOptions& options);

}  // namespace conclave::runner
