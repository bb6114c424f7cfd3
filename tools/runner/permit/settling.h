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
  std::string until{};  // a shell line; empty: there is none
  std::optional<std::filesystem::path> state_directory{};
  std::string key_namespace{};  // of the client, which is made after the directory is opened
  Variables environment{};      // for COMMAND and --until
};

// The wait between the success of a command and the release of its permit: for the time of
// --settle, or until the shell line of --until succeeds.
class Settling {
 public:
  // Forks the process that runs the shell line, so call it before Supervisor::fork_guardian().
  // `options` must outlive the result. Errors: io.
  static Result<Settling> prepare(const PermitRunOptions& options);

  struct End {
    Settled how = Settled::yes;
    int signal = 0;  // the one that interrupted the wait
  };
  // Blocks. `asked_to_end`: a signal that came before, or 0; it ends the wait at once.
  End wait(const Supervisor& supervisor, const HeldTurn& turn, int asked_to_end);
  // Runs the shell line once, and terminates it at `deadline` or at a stop request. Returns why it
  // has failed. The result is empty if it has succeeded, or if there is no line.
  std::string check_once(const Variables& environment, const std::stop_token& stop,
                         Instant deadline);

 private:
  explicit Settling(const PermitRunOptions& options) : options_(&options) {}
  // Returns early once a stop is requested. False: the shell line cannot be run.
  bool until_check_succeeds(const HeldTurn& turn, const std::stop_token& stop);

  const PermitRunOptions* options_;
  std::optional<GuardedCommand> check_{};
};

}  // namespace conclave::runner
