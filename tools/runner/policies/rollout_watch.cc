#include "conclave/runner/policies/rollout_watch.h"

#include <csignal>
#include <optional>
#include <stop_token>
#include <utility>

#include "conclave/rollout/rollout.h"
#include "conclave/runner/guardian/guarded_command.h"
#include "conclave/runner/guardian/notice.h"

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
    auto prepared =
        prepare_repeated({"/bin/sh", "-c", options.exec}, options.supervisor.command_line);
    if (!prepared) return prepared.error();
    command.emplace(*std::move(prepared));
  }
  struct sigaction on_broken_pipe {};
  ::sigaction(SIGPIPE, nullptr, &on_broken_pipe);
  return supervise(options.supervisor, [&](Supervisor& supervisor) -> Result<Outcome> {
    // A watch holds no lock, so like any filter it may die of SIGPIPE when its reader is gone.
    ::sigaction(SIGPIPE, &on_broken_pipe, nullptr);
    std::stop_source cannot_print;
    int status = 0;
    Result<void> ended;
    const auto watch = [&](const std::stop_token& stop) {
      const auto on_event = [&](const RolloutEvent& event) {
        if (stop.stop_requested()) return;
        status = options.print(event);
        if (status != 0) cannot_print.request_stop();
        if (command) notify_of(options, *command, event, stop);
      };
      ended = Rollout(supervisor.client(), options.name)
                  .watch(on_event, {.stop = stop, .on_note = remark});
    };
    supervisor.interruptible(watch, cannot_print.get_token());
    if (!ended) return ended.error();
    return Outcome{.status = status};
  });
}

}  // namespace conclave::runner
