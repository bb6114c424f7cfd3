#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include <sys/types.h>

#include "conclave/base/clock.h"
#include "conclave/base/os/unique_fd.h"
#include "conclave/runner/guardian/deadline.h"

namespace conclave {

// How to treat processes that are still running when the wait after the command's exit ends.
enum class Leftovers : std::uint8_t {
  are_ended,  // they are terminated, like the workers of a server
  are_work,   // they get KillSchedule::kJobLinger, and the job fails if they are terminated
  may_stay,   // they keep running, like the daemons that an upgrade has started
};

struct GuardOptions {
  // If true, processes that the command leaves behind keep running, instead of being terminated.
  bool leave_running = false;
  // The command runs many times, one after another. If the caller is a terminal's job, the command
  // stays in that job's process group, reads from the terminal, and is suspended with the job.
  bool repeated = false;
  // With `repeated`: each run gets its own process group, like a command that runs once. A run gets
  // the terminal only when it tries to use it, so that ^C normally reaches the caller.
  bool own_group = false;
  // Standard input is /dev/null, as under xargs.
  bool without_input = false;
  // Standard output or error that is closed or full at the start is replaced by /dev/null: a hook
  // or a check must not die or hang at its first `echo`.
  bool outlasts_readers = false;
  // The command is terminated this long after its start. 0 means no limit.
  Duration max_runtime{};
  // The time from SIGTERM to SIGKILL. If set, it also applies after a forwarded SIGTERM.
  std::optional<Duration> kill_after{};
  // How long the processes that are left may go on after the command has exited by itself.
  Duration linger_after_success = KillSchedule::kLinger;
  Duration linger_after_failure = KillSchedule::kLinger;
  Leftovers leftovers = Leftovers::are_ended;
  // For a user's COMMAND, the pid of the `conclave` that the user started; 0 for hooks and checks.
  // COMMAND shares the terminal with the supervisor's group. If COMMAND fails after a ^C that only
  // COMMAND received, the supervisor gets the signal from sigqueue(), with the value kFromGuardian.
  pid_t supervisor = 0;
  // Called in the command's process, after its environment is set. It may change the arguments.
  std::function<void(std::vector<std::string>& command)> before_exec{};
};

// The main function of a guardian, which is a separate process with one thread. It waits for a
// `start` on the connection, runs the command in a new process group, and enforces the deadline.
// When the command and all its descendants are gone, it reports a CommandEnd and exits. With
// `repeated`, it forks such a guardian for each `start`, until the connection closes.
//
// `keeper` is the process at the other end of the connection. Signals sent to the guardian itself
// are passed on to the command, unless systemd has sent them to all processes.
[[noreturn]] void run_guardian(UniqueFd connection, pid_t keeper, std::vector<std::string> command,
                               const GuardOptions& options);

}  // namespace conclave
