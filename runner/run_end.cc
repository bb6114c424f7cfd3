#include "conclave/runner/run_end.h"

#include <cerrno>
#include <csignal>
#include <system_error>

#include <sys/wait.h>

#include "conclave/runner/planted_bugs.h"

namespace conclave::runner {
namespace {

// The signal that has ended the command; 0: none. A shell whose child a signal ends exits with
// 128 + N, but programs use such statuses for their own ends, too: only the usual signals count.
int fatal_signal(int wait_status) {
  if (WIFSIGNALED(wait_status)) return WTERMSIG(wait_status);
  const int signal = WEXITSTATUS(wait_status) - 128;
  return asks_for_end(signal) || signal == SIGKILL ? signal : 0;
}

std::string failure_of(int wait_status) {
  if (WIFSIGNALED(wait_status)) return "killed by signal " + std::to_string(WTERMSIG(wait_status));
  const int status = WEXITSTATUS(wait_status);
  return status == 0 ? "" : "exit status " + std::to_string(status);
}

// The ways in which a run ends.
enum class Way : std::uint8_t {
  own,          // the command has ended by itself
  interrupted,  // by an outage, a shutdown or a user, none of which is the run's fault
  broken,       // it has failed, but not come to its end
};
struct Case {
  Way way;
  std::string failure;
};

Case case_of(const RunEnding& ending) {
  const CommandEnd& end = ending.end;
  if (is_cut_off(end) && !CONCLAVE_PLANTED(free_after_outage)) {
    return {Way::interrupted, "ended because the store was out of reach"};
  }
  if (!end.started) {
    return {Way::broken,
            "could not be started: " + std::generic_category().message(end.error_number)};
  }
  if (end.cause == EndCause::abandoned) return {Way::broken, "its guardian was killed"};
  if (end.cause == EndCause::overtime) return {Way::broken, "ran for longer than it may"};
  const std::string failure = failure_of(end.wait_status);
  const int fatal = fatal_signal(end.wait_status);
  // A command that handles the signal of a shutdown may exit with any status in mid-work, also 0.
  const bool told = end.signal != 0 && !CONCLAVE_PLANTED(free_after_signal);
  if (asks_for_end(fatal) || (told && (ending.durable || !failure.empty()))) {
    return {Way::interrupted, failure};
  }
  if (fatal != 0) return {Way::broken, failure};
  if (!failure.empty()) return {Way::own, failure};
  switch (ending.settled) {
    case Settled::yes:
      break;
    case Settled::interrupted:
      return {Way::interrupted, "interrupted before it had settled"};
    case Settled::lost:
      return {Way::interrupted, "lost before it had settled"};
    case Settled::check_cannot_run:
      return {Way::broken, "the check whether it has settled cannot be run"};
  }
  return {Way::own, ""};
}

}  // namespace

Report report_of(const CommandEnd& end, const std::string& command, const std::string& lost) {
  const std::string fate = command + (!end.started       ? " was not started"
                                      : end.out_of_reach ? " runs on as another user"
                                                         : " has been ended");
  switch (end.cause) {
    case EndCause::lost:
    case EndCause::deadline:
      return {{.status = kLostStatus},
              (lost.empty() ? "no answer from the store in time" : "lost " + lost) + "; " + fate};
    case EndCause::abandoned:
      return {{.status = kGuardianKilledStatus}, "the guardian process was killed; " + fate};
    case EndCause::overtime:
      return {{.status = kOvertimeStatus}, "--max-runtime has passed; " + fate};
    case EndCause::none:
    case EndCause::leftovers:
      break;
  }
  if (!end.started) {
    return {{.status = end.error_number == ENOENT ? kNotFoundStatus : kCannotExecuteStatus},
            "cannot run " + command + ": " + std::generic_category().message(end.error_number)};
  }
  if (WIFSIGNALED(end.wait_status)) {
    return {{.status = 128 + WTERMSIG(end.wait_status), .signal = WTERMSIG(end.wait_status)}};
  }
  return {{.status = WEXITSTATUS(end.wait_status)}};
}

bool is_cut_off(const CommandEnd& end) {
  return end.cause == EndCause::lost || end.cause == EndCause::deadline;
}

bool came_too_late(const CommandEnd& end) {
  return !end.started && is_cut_off(end);
}

RunResult result_of(const RunEnding& ending) {
  const Case found = case_of(ending);
  if (!ending.durable || found.way == Way::own) return {.failure = found.failure};
  return {.failure = found.way == Way::broken ? found.failure : "", .frees = false};
}

}  // namespace conclave::runner
