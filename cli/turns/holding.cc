#include "conclave/cli/turns/holding.h"

#include <algorithm>
#include <chrono>
#include <cstdint>

#include <poll.h>
#include <unistd.h>

#include "conclave/cli/exit_status.h"
#include "conclave/cli/verbs/context.h"
#include "conclave/cli/verbs/recipe_rights.h"
#include "conclave/runner/guardian/deadline.h"
#include "conclave/runner/guardian/notice.h"

namespace conclave::cli {
int wait_failed(const Arguments& arguments, const std::string& what, const Error& error,
                const std::function<std::string()>& obstacle) {
  if (error.code == Errc::timed_out || error.code == Errc::would_block) {
    const int status = conflict_status_of(arguments).value();
    if (arguments.is_set("quiet")) return status;
    const std::string why = obstacle();
    if (why.empty()) {
      say("timed out: " + what + " was not acquired in time");
    } else {
      say((error.code == Errc::timed_out ? "timed out: " : "") + why);
    }
    return status;
  }
  say("no " + what.substr(what.find(' ') + 1) + ": " +
      with_needed_rights(arguments, error).message);
  // The turn was not held yet, so the session's loss means that the store was out of reach.
  if (error.code == Errc::session_lost) return static_cast<int>(ExitStatus::unreachable);
  return static_cast<int>(status_of(error.code));
}

bool can_start_command(const Holding& holding, Duration ttl, const std::stop_token& stop) {
  const StopEvent lost(holding.lost);
  while (!holding.lost.stop_requested()) {
    KillSchedule schedule(ttl, holding.valid_until());
    const bool in_time = schedule.decide(BootClock::now()).action == KillSchedule::Action::wait;
    if (in_time || stop.stop_requested()) return true;
    pollfd source{lost.fd(), POLLIN, 0};
    ::poll(&source, 1, /*timeout=*/50);
  }
  return false;
}

CommandEnd run_while_held(GuardedCommand& command, const Holding& holding, Duration ttl,
                          const Signals& signals) {
  const StopEvent lost(holding.lost);
  const auto look_every = std::clamp<std::chrono::milliseconds>(
      std::chrono::duration_cast<std::chrono::milliseconds>(ttl / 50),
      std::chrono::milliseconds(50), std::chrono::milliseconds(200));
  command.start(ttl, holding.valid_until(), holding.environment);
  const pid_t own_group = ::getpgrp();
  bool told_lost = false;
  bool told_back = false;
  int asked_to_end = 0;
  for (;;) {
    if (auto end = command.poll_end()) {
      // A shutdown signals all processes at once, and the command may have been faster than we are.
      while (const auto signal = signals.next()) {
        if (asks_for_end(*signal)) asked_to_end = *signal;
      }
      if (asked_to_end != 0) end->signal = asked_to_end;
      return *end;
    }
    if (holding.lost.stop_requested()) {
      if (!told_lost) command.end_now();
      told_lost = true;
    } else {
      command.extend(holding.valid_until());
    }
    if (holding.asked_back.stop_requested() && !std::exchange(told_back, true)) command.terminate();
    // The shell's `fg` gives the terminal to this process group. It sends SIGCONT to a stopped job
    // only, so the terminal's owner is checked each time.
    if (::tcgetpgrp(STDIN_FILENO) == own_group) command.pass_foreground();
    while (const auto signal = signals.next()) {
      if (*signal == SIGCONT) {
        command.pass_foreground();
      } else {
        command.pass_signal(*signal);
        if (asks_for_end(*signal)) asked_to_end = *signal;
      }
    }
    pollfd sources[3] = {{command.fd(), POLLIN, 0},
                         {signals.fd(), POLLIN, 0},
                         {told_lost ? -1 : lost.fd(), POLLIN, 0}};
    ::poll(sources, 3, static_cast<int>(look_every.count()));
  }
}

bool hold_until_signal(const Holding& holding, const Signals& signals) {
  const StopEvent lost(holding.lost);
  const StopEvent asked(holding.asked_back);
  for (;;) {
    if (holding.lost.stop_requested()) return false;
    if (holding.asked_back.stop_requested()) return true;
    while (const auto signal = signals.next()) {
      if (asks_for_end(*signal)) return true;
    }
    pollfd sources[3] = {
        {signals.fd(), POLLIN, 0}, {lost.fd(), POLLIN, 0}, {asked.fd(), POLLIN, 0}};
    ::poll(sources, 3, -1);
  }
}

Outcome outcome_of(const CommandEnd& end, const Holding& holding, const std::string& command) {
  if (end.cause == EndCause::abandoned && holding.asked_back.stop_requested()) {
    remark("handing over " + holding.what + "; " + command + " has been ended");
    return {.status = runner::kLostStatus};
  }
  const runner::Report report =
      runner::report_of(end, command, holding.lost.stop_requested() ? holding.what : "");
  const int status = report.outcome.status;
  if (!report.line.empty()) {
    remark(report.line);
  } else if (is_ambiguous(status)) {
    remark("exit status " + std::to_string(status) + " is that of " + command + " itself");
  }
  return report.outcome;
}

}  // namespace conclave::cli
