#pragma once

#include <chrono>
#include <optional>
#include <span>
#include <stop_token>
#include <string>
#include <utility>

#include "conclave/base/result.h"
#include "conclave/runner/guardian/guarded_command.h"
#include "conclave/runner/supervisor/supervisor.h"

namespace conclave::runner {

struct SettleOptions {
  std::chrono::milliseconds time{0};  // --settle
  std::string check{};                // --until; empty: there is none
};

// The wait between the success of a command and the release of its permit: for the time of
// --settle, or until the shell line of --until succeeds.
class Settling {
 public:
  // Forks the process that runs the shell line, so call it before Supervisor::fork_guardian().
  // Errors: io.
  static Result<Settling> prepare(const SettleOptions& options, std::span<char> command_line);

  struct End {
    Settled how = Settled::yes;
    int signal = 0;  // the one that interrupted the wait
  };
  // Blocks. `asked_to_end`: a signal that came before, or 0; it ends the wait at once.
  End wait(const Supervisor& supervisor, const HeldTurn& turn, int asked_to_end);

 private:
  explicit Settling(SettleOptions options) : options_(std::move(options)) {}
  // Returns early once a stop is requested. False: the shell line cannot be run.
  bool until_check_succeeds(const HeldTurn& turn, const std::stop_token& stop);

  SettleOptions options_;
  std::optional<GuardedCommand> check_{};
};

}  // namespace conclave::runner
