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
  // This callback may prompt for a password on the terminal. It is called once, after the guardians
  // have been forked, so that they do not inherit the password.
  std::function<Result<ClientOptions>()> client_options{};
  std::span<char> command_line{};      // the bytes of argv, where a guardian writes its name
  std::vector<std::string> command{};  // the words of COMMAND, or empty if there is none
  GuardOptions guard{};
  std::chrono::seconds ttl{10};
  std::chrono::milliseconds request_timeout{5000};     // the value of --command-timeout
  std::optional<std::chrono::milliseconds> timeout{};  // how long to wait; 0 means a single try
  int timeout_status = static_cast<int>(ExitStatus::timed_out);
  bool quiet = false;
  // The lease is renewed at least this often, even if the TTL would allow a longer interval.
  std::chrono::milliseconds longest_renew_interval = std::chrono::milliseconds::max();
};

// The options for one attempt to acquire a lock, a leadership or a permit.
struct WaitOptions {
  bool only_if_free = false;  // true for --timeout 0, which means not to wait
  std::stop_token stop{};     // fires when a termination signal arrives
  std::optional<Instant> deadline{};
  // Prints `text` to stderr, unless a text for the same `place` in the queue was printed within the
  // last minute. The function is empty with --quiet.
  std::function<void(const std::string& place, const std::string& text)> tell{};
  bool after_outage = false;  // true if an outage or a lost session preceded this attempt
  Instant opened_at{};        // when the session was opened

  // Sleeps for `length`. Fails with cancelled, would_block or timed_out if the wait must end first.
  Result<void> pause(Duration length) const;
  AcquireOptions queue_options(const std::string& name) const;
};

// The lock, leadership or permit under which COMMAND runs.
struct HeldTurn {
  std::string what{};  // a name for messages, such as "the lock deploy"
  // The guardian ends COMMAND before this time. The default sets no deadline.
  std::function<Instant()> valid_until = [] { return Instant::max(); };
  std::stop_token lost{};  // when this fires, COMMAND gets SIGKILL at once
  // Fires for a hand-over. COMMAND then gets SIGTERM, and SIGKILL after its grace period.
  std::stop_token asked_back{};
  Variables environment{};  // extra variables for COMMAND
  // If this is not 0 and `lost` fires, COMMAND's process group gets SIGTERM, and SIGKILL only after
  // this time. Use it only if no data is at risk when COMMAND outlives the lock or permit.
  Duration grace_after_loss{0};
};

// One run of COMMAND under a HeldTurn. Both arguments must outlive this object. No method blocks.
class RunningCommand {
 public:
  RunningCommand(GuardedCommand& command, const HeldTurn& turn, Duration ttl);

  void poll();
  const std::optional<CommandEnd>& end() const { return end_; }
  // Forwards `signal`. A termination signal is recorded in end() even if the command has just
  // exited, because a shutdown signals all processes at once, and the command may react first.
  void pass_signal(int signal);
  // Tells the guardian if the HeldTurn has been renewed, lost or asked back since the last call.
  void follow_turn();
  bool has_seen_loss() const { return lost_at_.has_value(); }

 private:
  GuardedCommand& command_;
  const HeldTurn& turn_;
  std::optional<CommandEnd> end_;
  int asked_to_end_ = 0;  // the termination signal that was received, or 0
  std::optional<Instant> lost_at_;
  bool is_killed_ = false;
  bool is_terminated_ = false;
};

// The callbacks with which a verb customizes Supervisor::acquire(). The verb itself keeps the
// handle of the lock or permit that it acquires.
struct TurnPolicy {
  std::string what;  // a name for messages, such as "the lock deploy"
  // Blocks until the lock or permit is held. After an outage it is called again with a new session.
  std::function<Result<HeldTurn>(Session&, const WaitOptions&)> acquire;
  // After a failed wait, returns a text such as "the lock deploy is held by …", or "" if unknown.
  std::function<std::string()> obstacle;
  // Releases a lock or permit that was acquired, but will not be used.
  std::function<void()> give_up;
};

// Manages a process that runs COMMAND for `lock`, `elect`, `semaphore`, `once`, `register` or
// `rollout run`. It forks the guardian, asks for the password, blocks the signals and connects, in
// that order, and then calls the verb's policy. A policy is blocking code on the main thread, which
// uses the other methods.
//
//   return supervise(options, [&](Supervisor& supervisor) -> Outcome {
//     const auto turn = supervisor.acquire(policy);
//     return turn ? supervisor.outcome_of(supervisor.run_command(*turn), *turn) : turn.error();
//   });
//
// Any thread may call options(), client() and tell(). Only the main thread may call the others.
class Supervisor {
 public:
  using Policy = std::function<Result<Outcome>(Supervisor&)>;

  explicit Supervisor(SupervisorOptions options) : options_(std::move(options)) {}

  // Forks a guardian for COMMAND, if there is a COMMAND. Call this once per concurrent run, while
  // the process has one thread. Fork all other processes first, because a later child would keep
  // the guardian from noticing at once that this process was killed. For `before_exec`, see
  // GuardOptions. Errors: io.
  Result<void> fork_guardian(decltype(GuardOptions::before_exec) before_exec = nullptr);
  // Connects, calls `policy`, and closes the session and the client. If the outcome is a signal,
  // this process then dies by that signal. Fails if connecting or the policy fails.
  Result<Outcome> run(const Policy& policy);

  const SupervisorOptions& options() const { return options_; }
  Client& client() { return client_.value(); }
  SessionOptions session_options() const;
  // Prints "conclave: " and `text` on stderr, unless --quiet is set.
  void tell(const std::string& text) const;

  // Waits until the lock or permit is held, with enough lease left to start COMMAND. If the wait
  // fails or a signal interrupts it, the error is the Outcome with which this process must exit.
  Result<HeldTurn, Outcome> acquire(const TurnPolicy& policy);

  // The next methods are the steps of acquire(), for policies that need them in another order.

  struct Waited {
    Result<void> acquired{};
    int signal = 0;  // the termination signal that arrived, or 0; `acquired` may still be a success
  };
  using Attempt = std::function<Result<void>(Session&, const WaitOptions&)>;
  // Opens a session and calls `attempt`, and retries as WaitMachine decides, until --timeout or
  // `longest` has passed. The session stays open until run() returns. A lost session is reported as
  // Errc::unavailable.
  Waited wait(const std::string& what, const Attempt& attempt,
              std::optional<Duration> longest = std::nullopt);
  // Returns the options for a wait that begins now, with the deadline and the state of `machine`.
  WaitOptions wait_options(const WaitMachine& machine, std::stop_token stop) const;
  // Prints why a wait has failed, and returns the exit status. `obstacle` names the current holder.
  Outcome wait_failed(const std::string& what, const Error& error,
                      const std::function<std::string()>& obstacle) const;

  // Runs COMMAND until it ends, and passes renewals and signals on to its guardian.
  CommandEnd run_command(const HeldTurn& turn);
  // Returns how this process must exit after COMMAND. If the exit status alone does not explain
  // what happened, it also prints the reason to stderr.
  Outcome outcome_of(const CommandEnd& end, const HeldTurn& turn = {}) const;
  // Blocks until a signal or a hand-over request arrives. Fails with not_held if `turn` is lost.
  Result<void> hold_until_signal(const HeldTurn& turn);

  // Calls `work` with a token that fires when a termination signal arrives or when `also` fires.
  // Returns the signal, or 0.
  int interruptible(const std::function<void(const std::stop_token&)>& work,
                    const std::stop_token& also = {}) const;

  // The next methods are the steps of run_command(), for policies that have their own loop.

  // Returns the command of the `index`th call of fork_guardian(), or null if there is no COMMAND.
  GuardedCommand* command(std::size_t index = 0) {
    return index < commands_.size() ? &commands_[index] : nullptr;
  }
  std::size_t guardian_count() const { return commands_.size(); }
  // Returns the next pending signal. Job control signals are handled here, and are not returned.
  std::optional<int> next_signal();
  // Sleeps until a signal arrives, a descriptor is readable or `most` has passed.
  void sleep(Duration most, const std::vector<int>& descriptors) const;

 private:
  // Opens a session and calls `attempt`. Returns nullopt on success, or else the next step.
  std::optional<WaitMachine::Step> attempt_once(WaitMachine& machine, const Attempt& attempt,
                                                const std::stop_token& stop);

  SupervisorOptions options_;
  std::vector<GuardedCommand> commands_;
  std::optional<Signals> signals_;
  std::optional<Client> client_;
  std::optional<Session> session_;
  LeaseId lost_lease_ = 0;
};

// Runs `policy` under a new Supervisor, by calling its fork_guardian() and then its run().
Result<Outcome> supervise(const SupervisorOptions& options, const Supervisor::Policy& policy);

// Returns whether COMMAND may start now. If too little of the lease is left, it waits until the
// lease is renewed or lost. It also returns true once `stop` is requested.
bool can_start_command(const HeldTurn& turn, Duration ttl, const std::stop_token& stop);

}  // namespace conclave::runner
