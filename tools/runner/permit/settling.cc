#include "conclave/runner/permit/settling.h"

#include <utility>

#include <sys/wait.h>

#include "conclave/base/text/display.h"
#include "conclave/runner/guardian/guarded_command.h"

namespace conclave::runner {

Result<Settling> Settling::prepare(const PermitRunOptions& options) {
  Settling settling(options);
  if (options.until.empty()) return settling;
  auto check = GuardedCommand::prepare({"/bin/sh", "-c", options.until}, {.repeated = true},
                                       options.supervisor.command_line);
  if (!check) return check.error();
  settling.check_.emplace(std::move(*check));
  return settling;
}

Settling::End Settling::wait(const Supervisor& supervisor, const HeldTurn& turn, int asked_to_end,
                             Instant deadline) {
  if (!check_ && options_->settle.count() == 0) return {};
  if (asked_to_end != 0) return {Settled::interrupted, asked_to_end};
  supervisor.tell("keeping " + turn.what +
                  (check_ ? " until this check succeeds: " + printable(options_->until)
                          : " for another " + go_duration(options_->settle)));
  Settled checked = Settled::yes;
  const auto settle = [&](const std::stop_token& stop) {
    if (check_) {
      checked = until_check_succeeds(turn, stop, deadline);
    } else {
      sleep_for(options_->settle, stop);
    }
  };
  const int signal = supervisor.interruptible(settle, turn.lost);
  if (signal != 0) return {Settled::interrupted, signal};
  if (turn.lost.stop_requested()) return {Settled::lost};
  return {checked};
}

std::string Settling::check_once(const Variables& environment, const std::stop_token& stop,
                                 Instant deadline) {
  if (!check_) return "";
  const CommandEnd end = run_once(*check_, environment, stop, deadline);
  if (BootClock::now() >= deadline) return "--until has not ended within the deadline";
  const RunResult result = result_of({.end = end});
  return result.is_success() ? "" : "--until: " + result.failure;
}

Settled Settling::until_check_succeeds(const HeldTurn& turn, const std::stop_token& stop,
                                       Instant deadline) {
  do {
    const CommandEnd end = run_once(check_.value(), turn.environment, stop, deadline);
    if (stop.stop_requested()) break;
    if (BootClock::now() >= deadline) return Settled::timed_out;
    if (!end.started || end.cause == EndCause::abandoned) return Settled::check_cannot_run;
    if (WIFEXITED(end.wait_status) && WEXITSTATUS(end.wait_status) == 0) return Settled::yes;
  } while (sleep_for(std::chrono::seconds(2), stop));
  return Settled::interrupted;
}

}  // namespace conclave::runner
