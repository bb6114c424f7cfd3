#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include <sys/types.h>

#include "conclave/base/os/unique_fd.h"
#include "conclave/base/result.h"
#include "conclave/runner/guardian/guardian.h"
#include "conclave/runner/guardian/message.h"
#include "conclave/runner/health/hook_report.h"
#include "conclave/runner/hooks/hook_machine.h"

namespace conclave::runner {

struct HookSetting {
  // Each hook is a shell command. An empty command succeeds at once.
  std::string on_leader{};
  std::string on_follower{};
  std::string on_demote{};
  std::string on_detach{};
  std::string before_hand_over{};
  std::string set_copies{};            // unlike the other hooks, set-copies fails if empty
  std::vector<std::string> command{};  // the leader's COMMAND, run after promotion; may be empty
  GuardOptions guard{};                // how the guardian supervises `command`
  HookRules rules{};
  // Identifies the candidate on this host across restarts; see take_over_demotion().
  std::string identity{};
};

// Runs a candidate's hooks and command in a separate process, the hook guardian, which follows a
// HookMachine. So the service is demoted on time even if this process is killed, stopped or busy.
// Once this process is gone, the guardian retries a failing demotion until it succeeds, until the
// candidate's next process takes it over, or until SIGTERM. Not thread-safe.
class GuardedHooks {
 public:
  using Environment = std::vector<std::pair<std::string, std::string>>;
  struct Message {
    election::Report report;
    CommandEnd command;  // how COMMAND ended in this term, if it has ended
  };
  // Reports that a hook has exited. It arrives before any Message that the exit causes. The
  // guardian drops a HookEnd if it equals the previous HookEnd, or if many messages are unread.
  struct HookEnd {
    HookJob job;
    HookReport report;  // what the hook reported; it has an error if and only if the hook failed
  };

  // Forks the guardian, so the process must be single-threaded. For `command_line`, see
  // GuardedCommand. Fails with `io` if a system call fails.
  static Result<GuardedHooks> prepare(const HookSetting& setting, std::span<char> command_line);

  // Sends an order to the guardian. The hooks and the command that it starts get `environment`.
  // Returns false if the guardian is gone, or if the environment is too large.
  bool order(const election::Order& order, Environment environment);
  void extend(Instant valid_until);
  void pass_signal(int signal) { send({.kind = ToGuardian::Kind::signal, .signal = signal}); }

  // Returns a descriptor that becomes readable when next() may have a result.
  int fd() const { return connection_.get(); }
  // Returns the guardian's next message, but skips reports that a newer order has made obsolete.
  std::optional<std::variant<Message, HookEnd>> next();
  // Returns true once next() has found that the guardian was killed and its children have exited.
  bool is_gone() const { return !connection_.valid(); }

 private:
  GuardedHooks(UniqueFd connection, pid_t guardian)
      : connection_(std::move(connection)), guardian_(guardian) {}
  bool send(const ToGuardian& body, const election::Order& order = {});

  UniqueFd connection_;
  pid_t guardian_;
  Instant told_until_{};
  std::uint8_t serial_ = 0;                    // the serial number of the latest order
  std::optional<std::uint8_t> detach_serial_;  // the serial number of the active detach order
  // The serial number of the latest set_copies order in this term, if any.
  std::optional<std::uint8_t> copies_serial_;
};

// The guardian of an earlier process with this identity and user may still be retrying a demotion,
// which could demote the service in our term. This function waits for the current attempt, and
// takes the demotion over. If it returns true, the guardian has exited, and the caller must demote.
// If `cancel_fd` becomes readable first, the guardian keeps the demotion.
bool take_over_demotion(const std::string& identity, int cancel_fd);

}  // namespace conclave::runner
