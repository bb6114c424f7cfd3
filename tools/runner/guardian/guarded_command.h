#pragma once

#include <optional>
#include <span>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include <sys/types.h>

#include "conclave/base/clock.h"
#include "conclave/base/os/unique_fd.h"
#include "conclave/base/result.h"
#include "conclave/runner/guardian/guardian.h"
#include "conclave/runner/guardian/message.h"

namespace conclave {

// A command that never outlives a deadline. It runs under a guardian, a small separate process. The
// guardian terminates the command and all its descendants when the deadline passes, or when this
// process is gone. So it does not matter whether this process is killed, stopped, or busy.
//
// Not covered: descendants that run as another user (they cannot be signalled), a process that the
// kernel cannot kill (uninterruptible I/O), and a guardian that is killed in the same instant as
// this process. If only the guardian is killed, the command's processes become children of this
// process, which ends them.
//
//   // First in main:
//   Result<GuardedCommand> command = GuardedCommand::prepare({"./deploy.sh"}, {}, {});
//   // With the lock:
//   command->start(ttl, valid_until, {{"CONCLAVE_FENCE", "42"}});
//   while (!(end = command->poll_end())) {
//     poll(command->fd());
//     command->extend(session.valid_until());
//   }
//
// Not thread-safe. Destroying this object closes the connection, which terminates the command.
class GuardedCommand {
 public:
  // Forks the guardian, which waits for start(). Call this while the process has one thread. The
  // command is looked up in PATH by start(), not here. `command_line` is the memory of argv, where
  // the guardian writes its own name; it may be empty. `siblings` are the other commands that this
  // process has prepared. Fails with Errc::io if a system call fails.
  static Result<GuardedCommand> prepare(std::vector<std::string> command, GuardOptions options,
                                        std::span<char> command_line,
                                        std::span<GuardedCommand> siblings = {});

  // Call this once or, with GuardOptions::repeated, again after each run. If the environment is too
  // large for a message to the guardian (hundreds of kilobytes), poll_end() reports that the
  // command was not started.
  void start(Duration ttl, Instant valid_until,
             std::vector<std::pair<std::string, std::string>> environment);
  // Moves the deadline. Sends nothing if `valid_until` has not changed.
  void extend(Instant valid_until);
  void pass_signal(int signal) { send({.kind = ToGuardian::Kind::signal, .signal = signal}); }
  // Tells the guardian that this process has received `signal`.
  void report_signal(int signal) { send({.kind = ToGuardian::Kind::heard, .signal = signal}); }
  // Kills the command at once. Call this when the lock is lost.
  void end_now() { send({.kind = ToGuardian::Kind::end}); }
  // Sends SIGTERM to the command and its descendants, and SIGKILL after the grace period.
  void terminate() { send({.kind = ToGuardian::Kind::terminate}); }
  // Like terminate(), but kills within 2 s. Call this if the process that held the lock is gone.
  void orphan() { send({.kind = ToGuardian::Kind::orphan}); }

  // True from start() until poll_end() has a result.
  bool is_running() const { return is_started_ && !end_; }
  // Becomes readable when poll_end() may have a result.
  int fd() const { return connection_.get(); }
  // How the command ended; nullopt while any of its processes may still run. If the guardian itself
  // was killed, this call kills the command and its descendants, which blocks for some
  // milliseconds, and the cause is `abandoned`.
  std::optional<CommandEnd> poll_end();

 private:
  GuardedCommand(UniqueFd connection, pid_t guardian, bool repeated, std::vector<pid_t> strangers)
      : connection_(std::move(connection)),
        guardian_(guardian),
        repeated_(repeated),
        strangers_(std::move(strangers)) {}
  // Returns 0, or the errno with which the message could not be sent.
  int send(const ToGuardian& message);

  UniqueFd connection_;
  pid_t guardian_ = -1;
  bool repeated_ = false;
  bool is_started_ = false;
  std::vector<pid_t> strangers_;  // older descendants of this process, and the siblings' guardians
  Instant told_until_{};
  std::optional<CommandEnd> end_;
};

// Prepares a command for run_once(). Processes that a run leaves behind, such as a gateway, keep
// running. This forks, so call it while the process has only one thread. Fails with Errc::io.
inline Result<GuardedCommand> prepare_repeated(const std::vector<std::string>& words,
                                               std::span<char> command_line) {
  return GuardedCommand::prepare(words, {.leave_running = true, .repeated = true}, command_line);
}

// Runs a command that was prepared with GuardOptions::repeated once, and blocks until it has ended.
// On a stop request or at `deadline` the command is ended: SIGTERM and, after 2 s, SIGKILL.
CommandEnd run_once(GuardedCommand& command,
                    std::vector<std::pair<std::string, std::string>> environment,
                    const std::stop_token& stop, Instant deadline = Instant::max());

// The two halves of run_once(). If the command is still running at `deadline` or at a stop request,
// await_end() returns nullopt, and leaves the command running.
void start_once(GuardedCommand& command,
                std::vector<std::pair<std::string, std::string>> environment);
std::optional<CommandEnd> await_end(GuardedCommand& command, const std::stop_token& stop,
                                    Instant deadline);

}  // namespace conclave
