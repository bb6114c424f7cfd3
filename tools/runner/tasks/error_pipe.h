#pragma once

#include <stop_token>
#include <string>

#include "conclave/base/os/unique_fd.h"
#include "conclave/base/result.h"

namespace conclave::runner {

// The standard error of a job's commands, for --keep-errors.
struct ErrorPipe {
  // Errors: io.
  static Result<ErrorPipe> open();

  // Copies what the command writes to this process's standard error, until `ended` fires and the
  // pipe is empty. Returns the last few KiB. Blocks while our own standard error does.
  std::string copy_until(const std::stop_token& ended) const;

  UniqueFd read_end;
  UniqueFd write_end;  // close it once the guardian is forked
};

}  // namespace conclave::runner
