#include "conclave/cli/semaphore/settling.h"

#include <algorithm>
#include <cstdint>

#include <poll.h>
#include <sys/wait.h>

#include "conclave/cli/format/text.h"
#include "conclave/cli/verbs/repeated_command.h"

namespace conclave::cli {
namespace {

constexpr auto kPauseBetweenChecks = std::chrono::seconds(2);

// Returns early once a stop is requested.
void pause_for(Duration duration, const std::stop_token& stop) {
  const StopEvent stopped(stop);
  const Instant end = BootClock::now() + duration;
  while (!stop.stop_requested()) {
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(end - BootClock::now()).count();
    if (left <= 0) return;
    pollfd source{stopped.fd(), POLLIN, 0};
    // poll's timeout does not count the time for which the machine is suspended, so it is short.
    ::poll(&source, 1, static_cast<int>(std::min<std::int64_t>(left, 60'000)));
  }
}

}  // namespace

Result<Settling> Settling::prepare(const Invocation& invocation) {
  const Arguments& arguments = invocation.arguments;
  Settling settling;
  settling.quiet_ = arguments.is_set("quiet");
  if (arguments.has("settle")) settling.time_ = arguments.duration("settle");
  if (!arguments.has("until")) return settling;
  if (arguments.has("settle")) {
    return Error{Errc::invalid_argument, "--settle and --until do not go together"};
  }
  settling.check_text_ = arguments.text("until");
  if (settling.check_text_.empty()) {
    return Error{Errc::invalid_argument, "--until needs a shell line"};
  }
  auto check = GuardedCommand::prepare({"/bin/sh", "-c", settling.check_text_}, {.repeated = true},
                                       invocation.command_line);
  if (!check) return check.error();
  settling.check_.emplace(std::move(*check));
  return settling;
}

Settling::End Settling::wait(const Holding& holding, const Signals& signals, int asked_to_end) {
  if (!check_ && time_.count() == 0) return {};
  using runner::Settled;
  if (asked_to_end != 0) return {Settled::interrupted, asked_to_end};
  if (!quiet_) {
    const std::string when =
        check_ ? "once this succeeds: " + printable(check_text_) : "in " + go_duration(time_);
    remark(holding.what + " passes on " + when);
  }
  StopOnSignal on_signal(signals);
  std::stop_source over;
  bool can_check = true;
  {
    const auto end_wait = [&over] { over.request_stop(); };
    const std::stop_callback signalled(on_signal.token(), end_wait);
    const std::stop_callback lost(holding.lost, end_wait);
    if (check_) {
      can_check = until_check_succeeds(holding, over.get_token());
    } else {
      pause_for(time_, over.get_token());
    }
  }
  if (const auto signal = on_signal.finish()) return {Settled::interrupted, *signal};
  if (holding.lost.stop_requested()) return {Settled::lost};
  if (!can_check) return {Settled::check_cannot_run};
  return {};
}

bool Settling::until_check_succeeds(const Holding& holding, const std::stop_token& stop) {
  while (!stop.stop_requested()) {
    const CommandEnd end = run_once(*check_, holding.environment, stop);
    if (stop.stop_requested()) break;
    if (!end.started || end.cause == EndCause::abandoned) return false;
    if (WIFEXITED(end.wait_status) && WEXITSTATUS(end.wait_status) == 0) break;
    pause_for(kPauseBetweenChecks, stop);
  }
  return true;
}

}  // namespace conclave::cli
