#pragma once

#include <cstdint>
#include <stop_token>
#include <string>
#include <utility>

#include "conclave/api/kv.pb.h"
#include "conclave/cli/verbs/context.h"
#include "conclave/runner/guardian/guarded_command.h"

namespace conclave::cli {

// The command that `conclave watch` runs for each event, one after the other. When the watch ends
// while a command runs, the command is ended; processes that earlier commands left behind run on.
class WatchHandler {
 public:
  // Call this while the process has only one thread: it forks. Errc::io if the kernel refuses.
  static Result<WatchHandler> prepare(const Invocation& invocation);

  // Blocks until the command has ended. If a stop is requested meanwhile, the command is ended:
  // SIGTERM and, after 2 s, SIGKILL. Errc::io: it cannot be run.
  Result<void> run(std::int64_t revision, const mvccpb::Event& event, const std::stop_token& stop);

 private:
  WatchHandler(GuardedCommand command, std::string name)
      : command_(std::move(command)), name_(std::move(name)) {}

  GuardedCommand command_;
  std::string name_;
};

}  // namespace conclave::cli
