#pragma once

#include <chrono>
#include <functional>
#include <span>
#include <stop_token>
#include <string>
#include <variant>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/runner/health/probe.h"
#include "conclave/runner/health/shell_line.h"

namespace conclave::runner {

// One --check: an address to ask, or a shell line.
using CheckTarget = std::variant<ProbeTarget, std::string>;

// The flags of a health check.
struct CheckOptions {
  struct Pace {
    int rise = 1;
    int fall = 3;
    std::chrono::milliseconds interval{1000};  // from the end of one check to the next
  };

  // They run in this order, each with the whole `timeout`, until one fails.
  std::vector<CheckTarget> checks{};
  Pace pace{};
  std::chrono::milliseconds timeout{2000};
  bool prints_errors_once = false;  // see ShellLine::Options
  bool takes_reports = false;       // the same

  bool has_check() const { return !checks.empty(); }
};

// Runs all checks once. A shell line gets the environment, and its warnings are added to the
// report. Returns soon after a stop request.
using CheckRun =
    std::function<Result<void>(const std::stop_token&, const ShellLine::Environment&, HookReport&)>;

// The function is empty if there is no check. Forks a process for each shell line, so call it
// before Supervisor::fork_guardian(). Errors: io: a TLS file cannot be used, or the kernel refuses.
Result<CheckRun> prepare_check_run(const CheckOptions& options, std::span<char> command_line);

}  // namespace conclave::runner
