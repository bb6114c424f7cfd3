#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <span>
#include <stop_token>
#include <string>
#include <variant>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/runner/health/health_check.h"
#include "conclave/runner/health/probe.h"
#include "conclave/runner/health/shell_line.h"

namespace conclave::runner {

// One --check: an address to ask, or a shell line.
using CheckTarget = std::variant<ProbeTarget, std::string>;

// The flags of a health check.
struct CheckOptions {
  // They run in this order, each with the whole `timeout`, until one fails.
  std::vector<CheckTarget> checks{};
  HealthCheck::Pace pace{};
  std::chrono::milliseconds timeout{2000};
  bool prints_errors_once = false;  // see ShellLine::Options

  bool has_check() const { return !checks.empty(); }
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
