#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <optional>
#include <span>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/client/client.h"
#include "conclave/runner/guardian/guarded_command.h"
#include "conclave/runner/run_end.h"
#include "conclave/runner/supervisor/signals.h"
#include "conclave/runner/supervisor/wait_machine.h"
#include "conclave/session/queue.h"
#include "conclave/session/session.h"

namespace conclave::runner {

using Variables = std::vector<std::pair<std::string, std::string>>;

// The flags that all supervised verbs share.
struct SupervisorOptions {
  // Called once, after the guardians are forked, so that they do not get the password. It may ask
  // for that password on the terminal.
  std::function<Result<ClientOptions>()> client_options{};
  std::span<char> command_line{};      // the bytes of argv, where a guardian writes its name
  std::vector<std::string> command{};  // COMMAND; may be empty
  GuardOptions guard{};
  std::chrono::seconds ttl{10};
  std::chrono::milliseconds request_timeout{5000};     // --command-timeout
  std::optional<std::chrono::milliseconds> timeout{};  // of the wait; 0: try only once
  int timeout_status = static_cast<int>(ExitStatus::timed_out);
  bool quiet = false;
};

// How one attempt is to wait for its turn.
struct WaitOptions {
  bool only_if_free = false;  // for --timeout 0: do not wait
  std::stop_token stop{};     // fires at a signal
  std::optional<Instant> deadline{};
  // Prints `text` to stderr if `place` differs from that of the last printed text, or if that text
  // is a minute old. Empty with --quiet.
  std::function<void(const std::string& place, const std::string& text)> tell{};
  bool after_outage = false;  // the store was unreachable, or the place in the queue was lost
  Instant opened_at{};        // of the session

  // Waits that long, or until the wait is over. Errors: cancelled; would_block or timed_out.
  Result<void> pause(Duration length) const;
  // The options for a wait in the queue of the lock `name`.
  AcquireOptions queue_options(const std::string& name) const;
};

// The lock, leadership or permit under which COMMAND runs.
struct HeldTurn {
  std::string what{};  // "the lock deploy", for messages
  // The guardian ends COMMAND before this time. The default sets no deadline.
  std::function<Instant()> valid_until = [] { return Instant::max(); };
  std::stop_token lost{};        // COMMAND is killed at once
  std::stop_token asked_back{};  // COMMAND is terminated, for a hand-over
  Variables environment{};       // for COMMAND
  // If not 0, a loss first sends COMMAND's process group SIGTERM, and the kill comes this much
  // later. That suits only a turn that guards no data.
  Duration grace_after_loss{0};
};

// One run of COMMAND under a turn. Both must outlive this object. No call blocks.
class RunningCommand {
 public:
  // Starts the command.
  RunningCommand(GuardedCommand& command, const HeldTurn& turn, Duration ttl);

  // Looks whether the command has ended.
  void poll();
  const std::optional<CommandEnd>& end() const { return end_; }
  // A signal that asks for an end also counts if the command has just ended: a shutdown signals all
  // processes at once, and the command may have been faster than this process.
  void pass_signal(int signal);
  // Tells the guardian of a renewal, a loss or a hand-over.
  void follow_turn();
  bool has_seen_loss() const { return lost_at_.has_value(); }

 private:
  GuardedCommand& command_;
  const HeldTurn& turn_;
  std::optional<CommandEnd> end_;
  int asked_to_end_ = 0;  // by this signal
  std::optional<Instant> lost_at_;
  bool is_killed_ = false;
  bool is_terminated_ = false;
};

// What differs between the verbs that wait in a queue; see Supervisor::acquire(). The verb keeps
// the handle of what it has acquired.
struct TurnPolicy {
  std::string what;  // "the lock deploy", for messages
  // Blocks until the turn is acquired. After an outage it is called again with a new session.
  std::function<Result<HeldTurn>(Session&, const WaitOptions&)> acquire;
  // Says who holds the turn after a failed wait: "the lock deploy is held by …"; "" if unknown.
  std::function<std::string()> obstacle;
  // Gives up a turn that was acquired, but will not be used.
  std::function<void()> give_up;
};

// The life of a process that runs COMMAND for `lock`, `elect`, `semaphore`, `once`, `register` or
// `rollout run`. It forks the guardian, asks for the password, blocks the signals and connects, in
// that order, and then calls the verb's policy. A policy is blocking code on the main thread, which
// uses the other methods.
//
//   return supervise(options, [&](Supervisor& supervisor) -> Outcome {
//     const auto turn = supervisor.acquire(policy);
//     return turn ? supervisor.outcome_of(supervisor.run_command(*turn), *turn) : turn.error();
//   });
//
// Threads: options(), client() and tell() from any, the others from the main thread.
class Supervisor {
 public:
  using Policy = std::function<Result<Outcome>(Supervisor&)>;

  explicit Supervisor(SupervisorOptions options) : options_(std::move(options)) {}

  // Forks the guardian of COMMAND, if there is a COMMAND. Call it while the process has one thread,
  // and after all shell lines have been prepared: a process that is forked later would keep the
  // guardian from noticing at once that this one was killed. To run COMMAND several times at once,
  // call it once for each. `before_exec`: see GuardOptions. Errors: io.
  Result<void> fork_guardian(decltype(GuardOptions::before_exec) before_exec = nullptr);
  // Connects, calls `policy`, and closes session and client. If the outcome is a signal, this
  // process then ends by that signal. Errors: those of connecting, and the policy's.
  Result<Outcome> run(const Policy& policy);

  const SupervisorOptions& options() const { return options_; }
  Client& client() { return client_.value(); }
  // The options of each session that COMMAND depends on.
  SessionOptions session_options() const;
  // Calls remark(), unless --quiet is set.
  void tell(const std::string& text) const;

  // Waits until the turn is held, and enough of its lease is left to start COMMAND. If the wait
  // fails or a signal ends it, returns how this process ends.
  Result<HeldTurn, Outcome> acquire(const TurnPolicy& policy);

  // The steps of acquire() follow, for policies that need another order.

  struct Waited {
    Result<void> acquired{};
    int signal = 0;  // the one that asked for an end meanwhile; the turn may be acquired even so
  };
  using Attempt = std::function<Result<void>(Session&, const WaitOptions&)>;
  // Opens a session and calls `attempt`, again and again as WaitMachine decides, until --timeout or
  // for `longest`. The session stays open until run() returns. A lost session is reported as
  // Errc::unavailable.
  Waited wait(const std::string& what, const Attempt& attempt,
              std::optional<Duration> longest = std::nullopt);
  // The options of a wait that begins now and follows `machine`.
  WaitOptions wait_options(const WaitMachine& machine, std::stop_token stop) const;
  // Says why a wait has failed, and returns the exit status for it. `obstacle`: as in TurnPolicy.
  Outcome wait_failed(const std::string& what, const Error& error,
                      const std::function<std::string()>& obstacle) const;

  // Runs COMMAND until it ends, and passes renewals and signals on to its guardian.
  CommandEnd run_command(const HeldTurn& turn);
  // Returns how this process ends after COMMAND. If the exit status alone does not explain that,
  // says why on stderr.
  Outcome outcome_of(const CommandEnd& end, const HeldTurn& turn = {}) const;
  // Blocks until a signal comes or the turn is asked back. Errors: not_held: the turn is lost.
  Result<void> hold_until_signal(const HeldTurn& turn);

  // Calls `work` with a token that fires when a signal asks for an end, or when `also` fires.
  // Returns that signal, or 0.
  int interruptible(const std::function<void(const std::stop_token&)>& work,
                    const std::stop_token& also = {}) const;

  // The steps of run_command() follow, for policies that have a loop of their own.

  // By the order of the calls of fork_guardian(). Null if there is no COMMAND.
  GuardedCommand* command(std::size_t index = 0) {
    return index < commands_.size() ? &commands_[index] : nullptr;
  }
  std::size_t guardian_count() const { return commands_.size(); }
  // The next signal that has arrived. Those of job control are dealt with, and not returned.
  std::optional<int> next_signal();
  // Sleeps until a signal arrives, a descriptor is readable or `most` has passed.
  void sleep(Duration most, const std::vector<int>& descriptors) const;

 private:
  // Opens a session and calls `attempt`. Returns nullopt if that has succeeded.
  std::optional<WaitMachine::Step> attempt_once(WaitMachine& machine, const Attempt& attempt,
                                                const std::stop_token& stop);

  SupervisorOptions options_;
  std::vector<GuardedCommand> commands_;
  std::optional<Signals> signals_;
  std::optional<Client> client_;
  std::optional<Session> session_;
  LeaseId lost_lease_ = 0;
};

// Supervisor::fork_guardian(), and then Supervisor::run().
Result<Outcome> supervise(const SupervisorOptions& options, const Supervisor::Policy& policy);

// Whether COMMAND may start now. If too little of the lease is left, waits until the lease is
// renewed or lost. Also returns true once `stop` is requested.
bool can_start_command(const HeldTurn& turn, Duration ttl, const std::stop_token& stop);

}  // namespace conclave::runner
