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

// A command that never outlives a deadline: it runs under a guardian, a small process of its own
// that ends it with all its descendants when the deadline passes without an extension, or when this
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
// Not thread-safe. Destroying it before the end closes the connection, which ends the command.
class GuardedCommand {
 public:
  // Forks the guardian, which waits for start(). Must be called while the process has one thread.
  // The command is looked up in PATH by start(), not here.
  // `command_line`: the bytes that argv points to, where the guardian may write its own name; may
  // be empty. `siblings`: the commands that this process has prepared to run beside this one.
  // Errc::io if the kernel refuses.
  static Result<GuardedCommand> prepare(std::vector<std::string> command, GuardOptions options,
                                        std::span<char> command_line,
                                        std::span<GuardedCommand> siblings = {});

  // May be called once; with GuardOptions::repeated, again after each end. If the environment is
  // too large for a message to the guardian (hundreds of kilobytes), poll_end() reports a command
  // that was not started.
  void start(Duration ttl, Instant valid_until,
             std::vector<std::pair<std::string, std::string>> environment);
  // Moves the deadline. Sends nothing if `valid_until` has not changed.
  void extend(Instant valid_until);
  void pass_signal(int signal) { send({.kind = ToGuardian::Kind::signal, .signal = signal}); }
  // Tells the guardian of a signal that this process has got.
  void report_signal(int signal) { send({.kind = ToGuardian::Kind::heard, .signal = signal}); }
  // The lock is lost: the command is killed without grace.
  void end_now() { send({.kind = ToGuardian::Kind::end}); }
  // Sends SIGTERM to the command and its descendants, and SIGKILL after its grace.
  void terminate() { send({.kind = ToGuardian::Kind::terminate}); }
  // The same within 2 s, because the process that held the lock is gone.
  void orphan() { send({.kind = ToGuardian::Kind::orphan}); }

  // From start() until poll_end() has a result.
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

// Prepares a command for run_once(). Processes that a run leaves behind, such as a gateway, run on.
// Call this while the process has only one thread: it forks. Errors: io: the kernel refuses.
inline Result<GuardedCommand> prepare_repeated(const std::vector<std::string>& words,
                                               std::span<char> command_line) {
  return GuardedCommand::prepare(words, {.leave_running = true, .repeated = true}, command_line);
}

// Runs a command that was prepared with GuardOptions::repeated once, and blocks until it has ended.
// On a stop request or at `deadline` the command is ended: SIGTERM and, after 2 s, SIGKILL.
CommandEnd run_once(GuardedCommand& command,
                    std::vector<std::pair<std::string, std::string>> environment,
                    const std::stop_token& stop, Instant deadline = Instant::max());

// The two halves of run_once(). await_end() returns nothing if the command still runs at `deadline`
// or at a stop request, and does not end it.
void start_once(GuardedCommand& command,
                std::vector<std::pair<std::string, std::string>> environment);
std::optional<CommandEnd> await_end(GuardedCommand& command, const std::stop_token& stop,
                                    Instant deadline);

}  // namespace conclave
