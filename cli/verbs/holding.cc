#include "conclave/cli/verbs/holding.h"

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <cstring>
#include <system_error>

#include <poll.h>
#include <sys/wait.h>
#include <unistd.h>

#include "conclave/cli/exit_status.h"
#include "conclave/cli/verbs/recipe_rights.h"
#include "conclave/runner/guardian/deadline.h"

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

CommandRun run_while_held(GuardedCommand& command, const Holding& holding, Duration ttl,
                          const Signals& signals) {
  const StopEvent lost(holding.lost);
  const auto look_every = std::clamp<std::chrono::milliseconds>(
      std::chrono::duration_cast<std::chrono::milliseconds>(ttl / 50),
      std::chrono::milliseconds(50), std::chrono::milliseconds(200));
  command.start(ttl, holding.valid_until(), holding.environment);
  const pid_t own_group = ::getpgrp();
  bool told_lost = false;
  int asked_to_end = 0;
  for (;;) {
    if (auto end = command.poll_end()) return {.end = *end, .signal = asked_to_end};
    if (holding.lost.stop_requested()) {
      if (!told_lost) command.end_now();
      told_lost = true;
    } else {
      command.extend(holding.valid_until());
    }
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
  for (;;) {
    if (holding.lost.stop_requested()) return false;
    while (const auto signal = signals.next()) {
      if (asks_for_end(*signal)) return true;
    }
    pollfd sources[2] = {{signals.fd(), POLLIN, 0}, {lost.fd(), POLLIN, 0}};
    ::poll(sources, 2, -1);
  }
}

Outcome outcome_of(const CommandEnd& end, const Holding& holding, const std::string& command) {
  switch (end.cause) {
    case EndCause::lost:
    case EndCause::deadline:
      say((holding.lost.stop_requested() ? "lost " + holding.what
                                         : std::string("no answer from the store in time")) +
          "; " + command +
          (!end.started       ? " was not started"
           : end.out_of_reach ? " runs on as another user"
                              : " has been ended"));
      return {.status = static_cast<int>(ExitStatus::lost)};
    case EndCause::abandoned:
      say("the guardian process was killed; " + command + " has been ended");
      return {.status = static_cast<int>(ExitStatus::failed)};
    case EndCause::none:
    case EndCause::leftovers:
      break;
  }
  if (!end.started) {
    say("cannot run " + command + ": " + std::generic_category().message(end.error_number));
    return {.status = static_cast<int>(end.error_number == ENOENT ? ExitStatus::not_found
                                                                  : ExitStatus::cannot_execute)};
  }
  if (WIFSIGNALED(end.wait_status)) {
    return {.status = 128 + WTERMSIG(end.wait_status), .signal = WTERMSIG(end.wait_status)};
  }
  const int status = WEXITSTATUS(end.wait_status);
  if (is_ambiguous(status)) {
    say("exit status " + std::to_string(status) + " is that of " + command + " itself");
  }
  return {.status = status};
}

}  // namespace conclave::cli
