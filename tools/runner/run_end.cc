#include "conclave/runner/run_end.h"

#include <cerrno>
#include <csignal>
#include <system_error>
#include <utility>

#include <sys/wait.h>

#include "conclave/base/os/resources.h"
#include "conclave/base/text/format.h"

namespace conclave::runner {
namespace {

// Returns the signal that killed the command, or 0. A shell exits with 128 + N if signal N kills
// its child. Programs also use these statuses for other purposes, so only the usual signals count.
int fatal_signal(int wait_status) {
  if (WIFSIGNALED(wait_status)) return WTERMSIG(wait_status);
  const int signal = WEXITSTATUS(wait_status) - 128;
  return asks_for_end(signal) || signal == SIGKILL ? signal : 0;
}

std::string failure_of(int wait_status) {
  if (WIFSIGNALED(wait_status)) return formatted("killed by signal {}", WTERMSIG(wait_status));
  const int status = WEXITSTATUS(wait_status);
  return status == 0 ? "" : formatted("exit status {}", status);
}

// Whether a signal stopped the work. A command that handles the signal may exit with any status,
// even 0. A signal after a successful exit counts only if it has cut off the leftover processes.
bool was_stopped(const CommandEnd& end) {
  const bool told = end.signal != 0;
  return told && (!end.exited_before_signal || (end.is_unfinished && end.wait_status == 0));
}

Outcome death_by(int signal) {
  return {.status = 128 + signal, .signal = signal};
}

enum class EndKind : std::uint8_t {
  own,          // the command has ended by itself
  interrupted,  // by an outage, a shutdown or a user, none of which is the run's fault
  broken,       // the command has failed without running to its end
};
struct ClassifiedEnd {
  EndKind kind;
  std::string failure;
};

ClassifiedEnd classify(const RunEnding& ending) {
  const CommandEnd& end = ending.end;
  if (is_cut_off(end)) return {EndKind::interrupted, "ended because the store was out of reach"};
  if (end.error_number == ENOENT) {
    return {EndKind::broken,
            "could not be started: the file or its #! interpreter is missing, or it has Windows "
            "line ends"};
  }
  if (!end.started) {
    return {EndKind::broken,
            "could not be started: " + std::generic_category().message(end.error_number)};
  }
  if (end.cause == EndCause::abandoned) return {EndKind::broken, "its guardian was killed"};
  if (end.cause == EndCause::overtime) return {EndKind::broken, "ran for longer than it may"};
  const std::string failure = failure_of(end.wait_status);
  const int fatal = fatal_signal(end.wait_status);
  if (asks_for_end(fatal) || was_stopped(end)) return {EndKind::interrupted, failure};
  if (fatal != 0) return {EndKind::broken, failure};
  if (!failure.empty()) return {EndKind::own, failure};
  if (end.is_unfinished) return {EndKind::broken, "its last processes were terminated"};
  switch (ending.settled) {
    case Settled::yes:
      break;
    case Settled::interrupted:
      return {EndKind::interrupted, "interrupted before it had settled"};
    case Settled::lost:
      return {EndKind::interrupted, "lost before it had settled"};
    case Settled::check_cannot_run:
    case Settled::timed_out:
      return {EndKind::broken, "the check whether it has settled cannot be run"};
  }
  return {EndKind::own, ""};
}

}  // namespace

Report report_of(const CommandEnd& end, const std::string& command, const std::string& lost,
                 const std::string& handed_over) {
  const auto report = [](ExitStatus status, std::string line) {
    return Report{{.status = static_cast<int>(status)}, std::move(line)};
  };
  if (end.cause == EndCause::abandoned && !handed_over.empty()) {
    return report(ExitStatus::lost,
                  formatted("handing over {}; {} was terminated", handed_over, command));
  }
  const std::string fate = command + (!end.started       ? " was not started"
                                      : end.out_of_reach ? " runs on as another user"
                                                         : " was terminated");
  if (is_cut_off(end)) {
    const std::string cause = lost.empty() ? "no answer from the cluster in time" : "lost " + lost;
    return report(ExitStatus::lost, cause + "; " + fate);
  }
  if (end.cause == EndCause::abandoned) {
    return report(ExitStatus::failed, "the guardian process was killed; " + fate);
  }
  if (end.cause == EndCause::overtime) {
    return report(ExitStatus::overtime, "--max-runtime has passed; " + fate);
  }
  if (!end.started) {
    return report(
        end.error_number == ENOENT ? ExitStatus::not_found : ExitStatus::cannot_execute,
        formatted("cannot run {}: {}{}", command, std::generic_category().message(end.error_number),
                  end.error_number == EAGAIN ? kProcessLimitAdvice : ""));
  }
  if (end.shared_key != 0) return {death_by(end.shared_key)};
  if (WIFSIGNALED(end.wait_status)) return {death_by(WTERMSIG(end.wait_status))};
  if (end.is_unfinished && end.wait_status == 0) {
    if (end.signal != 0) return {death_by(end.signal)};
    return report(
        ExitStatus::overtime,
        command + " has failed, because the processes that it left behind did not finish");
  }
  const int status = WEXITSTATUS(end.wait_status);
  if (!is_ambiguous(status)) return {{.status = status}};
  return {{.status = status}, formatted("exit status {} is that of {} itself", status, command)};
}

Outcome outcome_of_work(const CommandEnd& end, const Outcome& outcome) {
  return outcome.status == 0 && was_stopped(end) ? death_by(end.signal) : outcome;
}

Report report_of_failed_wait(const std::string& what, const Error& error, int timeout_status,
                             const std::function<std::string()>& obstacle) {
  if (error.code == Errc::timed_out || error.code == Errc::would_block) {
    const std::string why = obstacle();
    return {{.status = timeout_status},
            why.empty() ? "timed out: " + what + " was not acquired in time"
                        : (error.code == Errc::timed_out ? "timed out: " : "") + why};
  }
  const std::string message = "no " + what.substr(what.find(' ') + 1) + ": " + error.message;
  return {{.status = static_cast<int>(status_of(error.code)),
           .failed_wait = Error{error.code, message, error.reason}}};
}

bool is_cut_off(const CommandEnd& end) {
  return end.cause == EndCause::lost || end.cause == EndCause::deadline;
}

bool came_too_late(const CommandEnd& end) {
  return !end.started && is_cut_off(end);
}

RunResult result_of(const RunEnding& ending) {
  const ClassifiedEnd found = classify(ending);
  if (found.kind == EndKind::own) return {.failure = found.failure};
  if (!ending.durable) return {.failure = found.failure, .is_stopped = found.failure.empty()};
  return {.failure = found.kind == EndKind::broken ? found.failure : "", .frees = false};
}

RunResult task_result_of(const CommandEnd& end) {
  const ClassifiedEnd found = classify({.end = end, .durable = true});
  // A mistyped command must not use up the attempts of a whole queue. But death by a signal that
  // the worker did not receive counts as a failure, or else the task could be retried for ever.
  if (is_cut_off(end) || !end.started || was_stopped(end)) return {.frees = false};
  return {.failure = found.failure};
}

bool ends_worker(const CommandEnd& end) {
  return end.cause == EndCause::abandoned || (!end.started && !is_cut_off(end));
}

}  // namespace conclave::runner
