#pragma once

#include <stop_token>
#include <string>

#include "conclave/base/os/unique_fd.h"
#include "conclave/base/result.h"

namespace conclave::runner {

// A pipe that captures the stderr of a job's commands, for --keep-errors.
struct ErrorPipe {
  static Result<ErrorPipe> open();

  // Copies the command's stderr to this process's stderr, until `ended` fires and the pipe is
  // empty. Returns the last few KiB. Blocks while this process's stderr is blocked.
  std::string copy_until(const std::stop_token& ended) const;

  UniqueFd read_end;
  UniqueFd write_end;  // the commands' stderr; close it once the guardian has been forked
};

}  // namespace conclave::runner
