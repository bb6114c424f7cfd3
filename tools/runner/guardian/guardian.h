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

// What it means if a command's processes outlast the wait after its exit.
enum class Leftovers : std::uint8_t {
  are_ended,  // like the workers of a server
  are_work,   // of a job: they get KillSchedule::kJobLinger, and it fails if they are ended
  may_stay,   // like the daemons that an upgrade has started
};

struct GuardOptions {
  // Processes that the command leaves behind run on; otherwise the guardian names and ends them.
  bool leave_running = false;
  // The command runs many times, one after another. If the keeper is a terminal's job, the command
  // is a part of it: it stays in that process group, reads from the terminal and is suspended too.
  bool repeated = false;
  // With `repeated`: each run gets its own process group, like a command that runs once. It gets
  // the terminal only when it needs it, so that ^C normally reaches the keeper.
  bool own_group = false;
  // Standard input is /dev/null, as under xargs.
  bool without_input = false;
  // Standard output or error that is closed or full at the start is replaced by /dev/null: a hook
  // or a check must not die or hang at its first `echo`.
  bool outlasts_readers = false;
  // The command is ended this long after its start. 0: never.
  Duration max_runtime{};
  // The time from SIGTERM to SIGKILL. If it is given, it also follows a SIGTERM that is passed on.
  std::optional<Duration> kill_after{};
  // How long the processes that are left may go on after the command has exited by itself.
  Duration linger_after_success = KillSchedule::kLinger;
  Duration linger_after_failure = KillSchedule::kLinger;
  Leftovers leftovers = Leftovers::are_ended;
  // For a user's COMMAND, the process that the user has started; 0 for hooks and checks. COMMAND
  // shares the terminal with that process's group. If COMMAND fails after a ^C that only it has
  // got, that process gets the signal from sigqueue(), with the value kFromGuardian.
  pid_t supervisor = 0;
  // Called in the command's process, which has its environment by then. It may change the words.
  std::function<void(std::vector<std::string>& command)> before_exec{};
};

// Runs the guardian, in a process of its own with one thread: waits for a `start` on the
// connection, runs the command in a process group of its own, enforces the deadline, ends the
// command with all its descendants if necessary, reports a CommandEnd when none of them is left,
// and exits. With `repeated`, forks such a guardian for each `start`, until the connection closes.
//
// `keeper` is the process at the other end of the connection. Signals sent to the guardian itself
// are passed on to the command, unless systemd has sent them to all processes.
[[noreturn]] void run_guardian(UniqueFd connection, pid_t keeper, std::vector<std::string> command,
                               const GuardOptions& options);

}  // namespace conclave
