#pragma once

#include <chrono>
#include <filesystem>
#include <optional>
#include <stop_token>
#include <string>

#include "conclave/base/result.h"
#include "conclave/runner/guardian/guarded_command.h"
#include "conclave/runner/supervisor/supervisor.h"

namespace conclave::runner {

// The flags that `conclave semaphore NAME -- COMMAND` and `conclave rollout run` share.
struct PermitRunOptions {
  SupervisorOptions supervisor{};
  std::chrono::milliseconds settle{0};
  std::string until{};  // the shell command of --until, or empty
  std::optional<std::filesystem::path> state_directory{};
  std::string key_namespace{};  // the client's namespace, for opening the state directory
  Variables environment{};      // extra variables for COMMAND and --until
};

// Waits between a command's success and the release of its permit. The wait lasts for the time of
// --settle, or until the shell command of --until succeeds.
class Settling {
 public:
  // Forks the process that runs the command of --until, so call this before
  // Supervisor::fork_guardian(). `options` must outlive the result. Errors: io.
  static Result<Settling> prepare(const PermitRunOptions& options);

  struct End {
    Settled how = Settled::yes;
    int signal = 0;  // the signal that interrupted the wait, or 0
  };
  // Blocks until the wait is over. Returns at once if `asked_to_end`, a signal number, is not 0.
  // --until has to succeed by `deadline`.
  End wait(const Supervisor& supervisor, const HeldTurn& turn, int asked_to_end,
           Instant deadline = Instant::max());
  // Runs --until once, and terminates it at `deadline` or at a stop request. Returns why it failed,
  // or "" if it succeeded or was not given.
  std::string check_once(const Variables& environment, const std::stop_token& stop,
                         Instant deadline);

 private:
  explicit Settling(const PermitRunOptions& options) : options_(&options) {}
  // Repeats --until until it succeeds, `stop` fires or `deadline` passes.
  Settled until_check_succeeds(const HeldTurn& turn, const std::stop_token& stop, Instant deadline);

  const PermitRunOptions* options_;
  std::optional<GuardedCommand> check_{};
};

}  // namespace conclave::runner
