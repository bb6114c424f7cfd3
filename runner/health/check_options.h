#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <span>
#include <stop_token>
#include <string>

#include "conclave/base/result.h"
#include "conclave/runner/health/health_check.h"
#include "conclave/runner/health/probe.h"
#include "conclave/runner/health/shell_line.h"

namespace conclave::runner {

// The flags of a health check. Without --check, neither `probe` nor `line` is set.
struct CheckOptions {
  std::optional<ProbeTarget> probe{};
  std::string line{};  // for the shell
  HealthCheck::Pace pace{};
  std::chrono::milliseconds timeout{2000};
  bool prints_errors_once = false;  // see ShellLine::Options

  bool has_check() const { return probe || !line.empty(); }
};

// The check that the options ask for, if any. Forks a process for a shell line, so call it before
// Supervisor::fork_guardian(). Errors: io: a TLS file cannot be used, or the kernel refuses.
Result<std::optional<HealthCheck>> prepare_check(const CheckOptions& options,
                                                 std::span<char> command_line);

// The same for a caller that repeats the check itself, and gives each run an environment. The
// function is empty if there is no check.
using CheckRun = std::function<Result<void>(const std::stop_token&, const ShellLine::Environment&)>;
Result<CheckRun> prepare_check_run(const CheckOptions& options, std::span<char> command_line);

}  // namespace conclave::runner
