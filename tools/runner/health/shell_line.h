#pragma once

#include <optional>
#include <span>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "conclave/base/os/unique_fd.h"
#include "conclave/runner/guardian/guarded_command.h"
#include "conclave/runner/health/hook_report.h"

namespace conclave::runner {

// Runs the shell command of --check or --priority-from repeatedly. Not thread-safe.
class ShellLine {
 public:
  using Environment = std::vector<std::pair<std::string, std::string>>;
  struct Options {
    bool captures_output = false;
    // If true, a run's stderr is printed only if it differs from the previous run's stderr.
    bool prints_errors_once = false;
    bool takes_reports = false;  // if true, the command gets a report file in CONCLAVE_REPORT
  };

  // Forks a guardian, so the process must be single-threaded. Fails with `io` on a system error.
  static Result<ShellLine> prepare(const std::string& text, Options options,
                                   std::span<char> command_line);

  // Runs the command once, and returns its captured output. Fails with `io` and a message such as
  // "has ended with 3", or "fails: CAUSE" if the command has reported an error.
  //
  // A command that times out may ignore SIGTERM, or hang in the kernel on a dead disk. So this
  // method fails without waiting for the command to exit, and the next run kills what is left.
  Result<std::string> run(Duration timeout, const std::stop_token& stop,
                          Environment environment = {});
  const HookReport& report() const { return report_; }

 private:
  ShellLine(GuardedCommand line, UniqueFd output, UniqueFd errors,
            std::optional<ReportFile> reports)
      : line_(std::move(line)),
        output_(std::move(output)),
        errors_(std::move(errors)),
        reports_(std::move(reports)) {}
  std::string take_output() const;
  void print_new_errors();

  GuardedCommand line_;
  UniqueFd output_;  // receives the command's stdout; invalid if stdout is not captured
  UniqueFd errors_;  // an in-memory file for the command's stderr; invalid if it is not captured
  std::optional<ReportFile> reports_;
  HookReport report_;
  std::string last_errors_;
  bool runs_ = false;
};

}  // namespace conclave::runner
