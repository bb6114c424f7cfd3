#include "conclave/runner/policies/rollout_watch.h"

#include <csignal>
#include <optional>
#include <stop_token>
#include <utility>

#include "conclave/rollout/rollout.h"
#include "conclave/runner/guardian/notice.h"
#include "conclave/runner/guardian/repeated_command.h"

namespace conclave::runner {
namespace {

// A notification that hangs must not hold up the later ones for ever.
void notify_of(const RolloutWatchOptions& options, GuardedCommand& command,
               const RolloutEvent& event, const std::stop_token& stop) {
  std::string line = options.text(event);
  line.pop_back();
  Variables environment = options.environment;
  environment.insert(environment.end(), {{"CONCLAVE_ROLLOUT_NAME", options.name},
                                         {"CONCLAVE_ROLLOUT_EVENT", event.kind},
                                         {"CONCLAVE_ROLLOUT_HOST", event.host},
                                         {"CONCLAVE_ROLLOUT_VERSION", event.version},
                                         {"CONCLAVE_ROLLOUT_REASON", event.reason},
                                         {"CONCLAVE_ROLLOUT_TEXT", line}});
  const CommandEnd end =
      run_once(command, std::move(environment), stop, BootClock::now() + options.exec_timeout);
  if ((!end.started || end.wait_status != 0) && !stop.stop_requested()) {
    remark("the line of --exec has failed for: " + line);
  }
}

}  // namespace

Result<Outcome> watch_rollout(const RolloutWatchOptions& options) {
  std::optional<GuardedCommand> command;
  if (!options.exec.empty()) {
    auto prepared = GuardedCommand::prepare({"/bin/sh", "-c", options.exec},
                                            {.leave_running = true, .repeated = true},
                                            options.supervisor.command_line);
    if (!prepared) return prepared.error();
    command.emplace(*std::move(prepared));
  }
  struct sigaction on_broken_pipe {};
  ::sigaction(SIGPIPE, nullptr, &on_broken_pipe);
  return supervise(options.supervisor, [&](Supervisor& supervisor) -> Result<Outcome> {
    // A watch holds nothing, so it ends like any filter when its reader is gone.
    ::sigaction(SIGPIPE, &on_broken_pipe, nullptr);
    std::stop_source over;
    int status = 0;
    const auto on_event = [&](const RolloutEvent& event) {
      if (over.stop_requested()) return;
      status = options.print(event);
      if (status != 0) over.request_stop();
      if (command) notify_of(options, *command, event, over.get_token());
    };
    Result<void> ended;
    supervisor.interruptible([&](const std::stop_token& stop) {
      const std::stop_callback signalled(stop, [&over] { over.request_stop(); });
      ended = Rollout(supervisor.client(), options.name)
                  .watch(on_event, {.stop = over.get_token(), .on_note = remark});
    });
    if (!ended) return ended.error();
    return Outcome{.status = status};
  });
}

}  // namespace conclave::runner
