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
  // Shell lines; an empty one succeeds at once.
  std::string on_leader{};
  std::string on_follower{};
  std::string on_demote{};
  std::string on_detach{};
  std::string before_hand_over{};
  std::string set_copies{};            // unlike the others, this line fails if it is empty
  std::vector<std::string> command{};  // runs between promotion and demotion; may be empty
  GuardOptions guard{};                // of the command
  HookRules rules{};
  // The same for each process of one candidate on this machine: see demotion_socket.h.
  std::string identity{};
};

// The hooks and the command of a candidate. A process of their own, the hook guardian, runs them by
// a HookMachine, so a due demotion takes place although this process is killed, stopped or busy.
// Once this process is gone, the guardian repeats a failing demotion until it succeeds, until the
// candidate's next process takes it over, or until SIGTERM.
//
// Not thread-safe.
class GuardedHooks {
 public:
  using Environment = std::vector<std::pair<std::string, std::string>>;
  struct Message {
    election::Report report;
    CommandEnd command;  // how the command of this term has ended, if it has
  };
  // Comes before the Message that follows from that end. It is left out if it would repeat the last
  // one, or if many messages are unread.
  struct HookEnd {
    HookJob job;
    HookReport report;  // has an error exactly if the hook has failed
  };

  // Forks the guardian. Must be called while the process has one thread. `command_line`: as for
  // GuardedCommand. Errc::io if the kernel refuses.
  static Result<GuardedHooks> prepare(const HookSetting& setting, std::span<char> command_line);

  // `environment` is for the hooks and the command that follow from the order. False: the guardian
  // is gone, or the environment is too large.
  bool order(const election::Order& order, Environment environment);
  void extend(Instant valid_until);
  // To the command, if it runs.
  void pass_signal(int signal) { send({.kind = ToGuardian::Kind::signal, .signal = signal}); }

  // Becomes readable when next() may have a result.
  int fd() const { return connection_.get(); }
  // Leaves out a report on following, detaching or copies that has crossed a newer order.
  std::optional<std::variant<Message, HookEnd>> next();
  // The guardian was killed, and what it ran has ended. Known after next().
  bool is_gone() const { return !connection_.valid(); }

 private:
  GuardedHooks(UniqueFd connection, pid_t guardian)
      : connection_(std::move(connection)), guardian_(guardian) {}
  bool send(const ToGuardian& body, const election::Order& order = {});

  UniqueFd connection_;
  pid_t guardian_;
  Instant told_until_{};
  std::uint8_t serial_ = 0;                    // of the latest order
  std::optional<std::uint8_t> detach_serial_;  // of an order to detach that still holds
  std::optional<std::uint8_t> copies_serial_;  // of this term's latest order to set the copies
};

}  // namespace conclave::runner
