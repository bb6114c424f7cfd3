#include "conclave/cli/turns/supervised.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <ranges>
#include <string>
#include <utility>
#include <vector>

#include "conclave/cli/verbs/recipe_permissions.h"

namespace conclave::cli {
namespace {

// This limit keeps time values from overflowing, both in the store and on this host.
constexpr std::chrono::hours kTtlMax(8760);

// Detects `setsid` without --wait or --fork. COMMAND leads a process group, so a plain setsid forks
// and exits at once, which the user does not expect.
bool is_bare_setsid(const std::vector<std::string>& command) {
  if (command.empty() || !("/" + command.front()).ends_with("/setsid")) return false;
  for (const std::string& word : command | std::views::drop(1)) {
    if (!word.starts_with('-')) return true;
    if (word.find_first_of("wf") != word.npos) break;
  }
  return false;
}

}  // namespace

Result<std::chrono::seconds> ttl_of(const Arguments& arguments) {
  const std::chrono::milliseconds ttl = arguments.get(kTtlFlag);
  if (ttl < std::chrono::seconds(1)) return usage_error("--ttl is at least 1 s");
  if (ttl > kTtlMax) return usage_error("--ttl is at most 8760h (a year)");
  return std::chrono::ceil<std::chrono::seconds>(ttl);
}

Result<runner::SupervisorOptions> supervisor_options(const Arguments& arguments) {
  const auto given = [&](FlagId flag) { return arguments.takes(flag) && arguments.has(flag); };
  const Result<std::chrono::seconds> ttl = ttl_of(arguments);
  if (!ttl) return ttl.error();
  runner::SupervisorOptions options{
      .client_options = [&arguments] { return client_options(arguments); },
      .command_line = arguments.command_line,
      .command = arguments.command,
      .ttl = *ttl,
      .request_timeout = arguments.get(kCommandTimeoutFlag),
      .quiet = arguments.get(kQuietFlag)};
  if (given(kTimeoutFlag)) options.timeout = arguments.get(kTimeoutFlag);
  if (given(kConflictFlag)) {
    const std::int64_t status = arguments.get(kConflictFlag);
    if (status < 0 || status > 255)
      return usage_error("--conflict-exit-code is a number from 0 to 255");
    options.timeout_status = static_cast<int>(status);
  }
  options.guard.leave_running = given(kLeaveRunningFlag) && arguments.get(kLeaveRunningFlag);
  if (!options.guard.leave_running && is_bare_setsid(arguments.command))
    return usage_error("setsid would report success even if its program fails; write setsid -w");
  // Wait for leftover processes, except in `register`, where that would keep a dead server listed.
  if (arguments.takes(kLeaveRunningFlag)) {
    options.guard.linger_after_success = KillSchedule::kTailLinger;
    options.guard.linger_after_failure = KillSchedule::kTailLinger;
  }
  const bool runs_server = arguments.verb->name == "register" || arguments.verb->name == "elect";
  if (!runs_server) options.guard.leftovers = Leftovers::are_work;
  for (const DurationFlag flag : {kMaxRuntimeFlag, kKillAfterFlag}) {
    if (!given(flag)) continue;
    if (arguments.command.empty()) return usage_error(dashed(flag) + " needs a COMMAND");
    if (arguments.get(flag).count() <= 0)
      return usage_error(dashed(flag) + " must be longer than 0");
  }
  const auto time_of = [&](DurationFlag flag) -> Duration {
    return std::min<std::chrono::milliseconds>(arguments.get(flag), 100 * kTtlMax);
  };
  if (given(kMaxRuntimeFlag)) options.guard.max_runtime = time_of(kMaxRuntimeFlag);
  if (given(kKillAfterFlag)) options.guard.kill_after = time_of(kKillAfterFlag);
  return options;
}

Result<void> take_permit_flags(const Arguments& arguments, runner::PermitRunOptions& options) {
  if (arguments.has(kStateDirFlag)) {
    if (options.state_directory.emplace(arguments.get(kStateDirFlag)).empty()) {
      return usage_error("--state-dir must not be empty");
    }
  }
  options.settle = arguments.get(kSettleFlag);
  options.until = arguments.get(kUntilFlag);
  if (arguments.has(kUntilFlag) && options.until.empty()) {
    return usage_error("--until needs a shell line");
  }
  Result<runner::SupervisorOptions> supervisor = supervisor_options(arguments);
  if (!supervisor) return supervisor.error();
  options.supervisor = *std::move(supervisor);
  options.key_namespace = arguments.get(kNamespaceFlag);
  options.environment = connection_variables(arguments);
  options.environment.emplace_back(kPermitNamespaceVariable, options.key_namespace);
  return {};
}

int finish(const Arguments& arguments, const Result<runner::Outcome>& outcome) {
  if (!outcome) return fail(outcome.error());
  if (outcome->failed_wait) say(with_needed_permissions(arguments, *outcome->failed_wait).message);
  return outcome->status;
}

}  // namespace conclave::cli
