#pragma once

#include <utility>

#include "conclave/cli/turns/supervised.h"
#include "conclave/runner/permit/settling.h"

namespace conclave::cli {

// Reads the flags that `semaphore` and `rollout run` share. `arguments` must outlive `options`.
// Errors: invalid_argument, naming the flag.
inline Result<void> take_permit_flags(const Arguments& arguments,
                                      runner::PermitRunOptions& options) {
  if (arguments.has("state-dir")) {
    if (options.state_directory.emplace(arguments.text("state-dir")).empty()) {
      return usage_error("--state-dir must not be empty");
    }
  }
  options.settle = arguments.duration("settle");
  options.until = arguments.text("until");
  if (arguments.has("until") && options.until.empty()) {
    return usage_error("--until needs a shell line");
  }
  Result<runner::SupervisorOptions> supervisor = supervisor_options(arguments);
  if (!supervisor) return supervisor.error();
  options.supervisor = *std::move(supervisor);
  options.environment = connection_variables(arguments);
  return {};
}

}  // namespace conclave::cli
