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

// The shell line of --check or --priority-from, which runs again and again. Not thread-safe.
class ShellLine {
 public:
  using Environment = std::vector<std::pair<std::string, std::string>>;
  struct Options {
    bool captures_output = false;
    // What a run writes to stderr is passed on only if the run before it wrote something else.
    bool prints_errors_once = false;
    bool takes_reports = false;  // the line gets CONCLAVE_REPORT
  };

  // Forks, so the process must have one thread. Errors: io: the kernel refuses.
  static Result<ShellLine> prepare(const std::string& text, Options options,
                                   std::span<char> command_line);

  // Runs the line once, and returns its captured output. Errors: io, as "has ended with 3",
  // or as "fails: CAUSE" if the line has reported an error.
  //
  // A run has failed at its timeout, although it may ignore SIGTERM, or hang in the kernel on a
  // dead disk. So this does not wait for its end, and the next run kills what is left.
  Result<std::string> run(Duration timeout, const std::stop_token& stop,
                          Environment environment = {});
  // What the latest run has reported.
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
  UniqueFd output_;  // invalid: the output is not captured
  UniqueFd errors_;  // a file in memory; invalid: stderr is not captured
  std::optional<ReportFile> reports_;
  HookReport report_;
  std::string last_errors_;
  bool runs_ = false;
};

}  // namespace conclave::runner
