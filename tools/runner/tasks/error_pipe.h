#pragma once

#include <stop_token>
#include <string>

#include "conclave/base/os/unique_fd.h"
#include "conclave/base/result.h"

namespace conclave::runner {

// A pipe that captures the stderr of a task's command or of a rollout's script.
struct ErrorPipe {
  static Result<ErrorPipe> open();

  // Copies the command's stderr to this process's stderr, until `ended` fires and the pipe is
  // empty. Returns the last few KiB. Blocks while this process's stderr is blocked.
  std::string copy_until(const std::stop_token& ended) const;
  // Forks a process that takes over the copying once the returned descriptor closes, as when this
  // process dies. A daemon that the command has left behind then gets no SIGPIPE. Errors: io.
  Result<UniqueFd> fork_heir() const;

  UniqueFd read_end;
  UniqueFd write_end;  // the commands' stderr; close it once the guardian has been forked
};

}  // namespace conclave::runner
