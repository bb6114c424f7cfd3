#include "conclave/cli/turns/supervised.h"

#include <algorithm>
#include <cstdint>
#include <string_view>

#include "conclave/cli/verbs/recipe_rights.h"

namespace conclave::cli {
namespace {

// Longer than any use needs, but short enough not to overflow times in the store or on this
// machine.
constexpr std::chrono::hours kLongestTtl(8760);

}  // namespace

Result<std::chrono::seconds> ttl_of(const Arguments& arguments) {
  const auto ttl = std::chrono::ceil<std::chrono::seconds>(arguments.duration("ttl"));
  if (arguments.duration("ttl") < std::chrono::seconds(1)) {
    return Error{Errc::invalid_argument, "--ttl is at least 1 s"};
  }
  if (ttl > kLongestTtl) return Error{Errc::invalid_argument, "--ttl is at most 8760h (a year)"};
  return ttl;
}

Result<int> conflict_status_of(const Arguments& arguments) {
  if (!arguments.has("conflict-exit-code")) return static_cast<int>(ExitStatus::timed_out);
  const std::int64_t status = arguments.number("conflict-exit-code");
  if (status >= 0 && status <= 255) return static_cast<int>(status);
  return Error{Errc::invalid_argument, "--conflict-exit-code is a number from 0 to 255"};
}

Result<GuardOptions> guard_options(const Arguments& arguments) {
  GuardOptions options{.leave_running = arguments.is_set("leave-running")};
  if (!arguments.has("max-runtime")) return options;
  if (arguments.command.empty()) {
    return Error{Errc::invalid_argument, "--max-runtime needs a COMMAND"};
  }
  const std::chrono::milliseconds most = arguments.duration("max-runtime");
  if (most.count() <= 0)
    return Error{Errc::invalid_argument, "--max-runtime must be longer than 0"};
  options.max_runtime = std::min<std::chrono::milliseconds>(most, 100 * kLongestTtl);
  return options;
}

Result<runner::SupervisorOptions> supervisor_options(const Invocation& invocation) {
  const Arguments& arguments = invocation.arguments;
  const auto given = [&](std::string_view flag) {
    const auto& flags = arguments.verb->flags;
    return std::ranges::find(flags, flag, &Flag::name) != flags.end() && arguments.has(flag);
  };
  const auto ttl = ttl_of(arguments);
  if (!ttl) return ttl.error();
  runner::SupervisorOptions options{
      .client_options = [&arguments] { return client_options(arguments); },
      .command_line = invocation.command_line,
      .command = arguments.command,
      .ttl = *ttl,
      .request_timeout = arguments.duration("command-timeout"),
      .quiet = arguments.is_set("quiet")};
  if (given("timeout")) options.timeout = arguments.duration("timeout");
  if (given("conflict-exit-code")) {
    const Result<int> status = conflict_status_of(arguments);
    if (!status) return status.error();
    options.timeout_status = *status;
  }
  if (given("leave-running") || given("max-runtime")) {
    const Result<GuardOptions> guard = guard_options(arguments);
    if (!guard) return guard.error();
    options.guard = *guard;
  }
  return options;
}

int finish(const Arguments& arguments, const Result<runner::Outcome>& outcome) {
  if (!outcome) return fail(with_needed_rights(arguments, outcome.error()));
  if (outcome->failed_wait) say(with_needed_rights(arguments, *outcome->failed_wait).message);
  return outcome->status;
}

}  // namespace conclave::cli
