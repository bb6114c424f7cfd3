#pragma once

#include <chrono>
#include <cstdint>
#include <span>
#include <stop_token>
#include <string>
#include <utility>

#include "conclave/base/os/unique_fd.h"
#include "conclave/runner/guardian/guarded_command.h"

namespace conclave::runner {

// The shell line of --priority-from, which prints a number. Not thread-safe.
class PrioritySource {
 public:
  // Forks, so the process must have one thread. Errc::io if the kernel refuses.
  static Result<PrioritySource> prepare(const std::string& text, std::chrono::milliseconds timeout,
                                        std::span<char> command_line);

  // Runs the line once, for --check-timeout at most. Errors: io, with the reason.
  Result<std::int64_t> read(const std::stop_token& stop);

 private:
  PrioritySource(GuardedCommand line, UniqueFd output, std::chrono::milliseconds timeout)
      : line_(std::move(line)), output_(std::move(output)), timeout_(timeout) {}

  GuardedCommand line_;
  UniqueFd output_;
  std::chrono::milliseconds timeout_;
};

}  // namespace conclave::runner
