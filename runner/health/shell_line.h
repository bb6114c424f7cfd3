#pragma once

#include <span>
#include <stop_token>
#include <string>
#include <utility>

#include "conclave/base/os/unique_fd.h"
#include "conclave/runner/guardian/guarded_command.h"

namespace conclave::runner {

// The shell line of --check or --priority-from, which runs again and again. Not thread-safe.
class ShellLine {
 public:
  // Forks, so the process must have one thread. Errors: io: the kernel refuses.
  static Result<ShellLine> prepare(const std::string& text, bool captures_output,
                                   std::span<char> command_line);

  // Runs the line once, and returns its captured output. Errors: io, as "has ended with 3".
  //
  // A run has failed at its timeout, although it may ignore SIGTERM, or hang in the kernel on a
  // dead disk. So this does not wait for its end, and the next run kills what is left.
  Result<std::string> run(Duration timeout, const std::stop_token& stop);

 private:
  ShellLine(GuardedCommand line, UniqueFd output)
      : line_(std::move(line)), output_(std::move(output)) {}
  std::string take_output() const;

  GuardedCommand line_;
  UniqueFd output_;  // invalid: the output is not captured
  bool runs_ = false;
};

}  // namespace conclave::runner
