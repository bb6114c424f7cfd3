#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <sys/types.h>

#include "conclave/base/os/unique_fd.h"

namespace conclave::runner {

// What one run of a hook says beyond its exit status. hooks/README.md describes the lines.
struct HookReport {
  // The texts are stored in the cluster, so their size is limited.
  static constexpr std::size_t kTextBytesMax = 300;
  static constexpr std::size_t kWarningsMax = 4;
  static constexpr std::size_t kFormerHistoriesMax = 8;

  std::string error{};
  std::vector<std::string> warnings{};
  bool cannot_reach_leader = false;
  bool has_progress = false;
  bool is_last_resort = false;
  std::optional<std::int64_t> acknowledgers{};
  std::int64_t copies = 0;   // 0: not reported
  bool has_crashed = false;  // counts only in a run that fails
  pid_t watched_pid = 0;     // the service's main process; 0: not reported
  // The remaining fields are about the position that the same run gives.
  std::string history{};
  bool is_own_history = false;
  std::vector<std::string> former_histories{};
  std::int64_t replay_lag = 0;

  // Returns false for a line that is no part of a report.
  bool add_line(std::string_view line);
  // Adds the warnings and findings of another hook, but not its error.
  void add(const HookReport& other);
  // The lines from which add_line() gets the error, the warnings and `cannot_reach_leader`.
  std::string lines() const;
};

// Collects bytes, and gives them out as whole lines. A very long line loses its end.
class LineBuffer {
 public:
  std::vector<std::string> add(std::string_view bytes);
  std::string take_rest() { return std::exchange(partial_, {}); }

 private:
  std::string partial_;
};

// The file behind CONCLAVE_REPORT. It is a file in memory and not a pipe, so it never blocks a
// hook, and a daemon that inherits it keeps nobody waiting. Not thread-safe.
class ReportFile {
 public:
  using Environment = std::vector<std::pair<std::string, std::string>>;

  // The processes that are forked between this and stop_passing_on() inherit the file.
  ReportFile();
  void stop_passing_on() const;
  // Adds CONCLAVE_REPORT. Without /proc or memory for the file, it names /dev/null.
  Environment named_in(Environment environment) const;

  // Whether the hook has reported progress since the last call.
  bool has_new_progress();
  // For a hook that has ended. Empties the file for the next run.
  HookReport take();

 private:
  void read_new_lines();

  UniqueFd file_;
  std::string path_ = "/dev/null";
  off_t offset_ = 0;
  std::pair<std::int64_t, std::int64_t> written_at_{};  // seconds and nanoseconds
  LineBuffer buffer_;
  HookReport report_;
};

}  // namespace conclave::runner
