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

// The value of one --check flag: either an address to probe, or a shell command.
using CheckTarget = std::variant<ProbeTarget, std::string>;

struct CheckOptions {
  struct Pace {
    int rise = 1;
    int fall = 3;
    std::chrono::milliseconds interval{1000};  // the pause between two checks
  };

  // The checks run in this order until one fails. Each check gets the whole `timeout`.
  std::vector<CheckTarget> checks{};
  Pace pace{};
  std::chrono::milliseconds timeout{2000};
  bool prints_errors_once = false;
  bool takes_reports = false;  // if true, shell commands get a report file in CONCLAVE_REPORT

  bool has_check() const { return !checks.empty(); }
};

// A function that runs all checks once. It passes the environment to shell commands, and adds their
// warnings to the report. It returns soon after a stop request.
using CheckRun =
    std::function<Result<void>(const std::stop_token&, const ShellLine::Environment&, HookReport&)>;

// Returns an empty function if there is no check. This forks a process per shell command, so call
// it before Supervisor::fork_guardian(). Fails with `io` if a TLS file or a system call fails.
Result<CheckRun> prepare_check_run(const CheckOptions& options, std::span<char> command_line);

}  // namespace conclave::runner
