#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <utility>

#include "conclave/base/result.h"
#include "conclave/cli/signals.h"
#include "conclave/cli/turns/holding.h"
#include "conclave/cli/verbs/context.h"
#include "conclave/runner/guardian/guarded_command.h"

namespace conclave::cli {

// The wait between the success of a command and the release of its permit: for the time of
// --settle, or until the shell line of --until succeeds.
class Settling {
 public:
  // Call this while the process has only one thread, and before the command's guardian is forked:
  // this forks a process that runs the shell line, and if it were forked later, the guardian would
  // not notice at once that this process was killed.
  // Errors: invalid_argument, naming the flag; io if the kernel refuses.
  static Result<Settling> prepare(const Invocation& invocation);

  struct End {
    runner::Settled how = runner::Settled::yes;
    int signal = 0;  // the one that interrupted the wait
  };
  // Blocks. `asked_to_end`: a signal that came before, or 0; it ends the wait at once.
  End wait(const Holding& holding, const Signals& signals, int asked_to_end);

 private:
  Settling() = default;
  // Returns early once a stop is requested. False: the shell line cannot be run.
  bool until_check_succeeds(const Holding& holding, const std::stop_token& stop);

  std::chrono::milliseconds time_{0};
  std::string check_text_{};
  std::optional<GuardedCommand> check_{};
  bool quiet_ = false;
};

}  // namespace conclave::cli
