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

// What one run of a hook reports besides its exit status. hooks/README.md describes the format.
struct HookReport {
  // These constants limit the size of a report, because its texts are stored in the cluster.
  static constexpr std::size_t kTextBytesMax = 300;
  static constexpr std::size_t kWarningsMax = 4;
  static constexpr std::size_t kFactsMax = 4;
  static constexpr std::size_t kFormerHistoriesMax = 8;

  std::string error{};
  std::vector<std::string> warnings{};
  bool cannot_reach_leader = false;
  bool has_progress = false;
  bool is_last_resort = false;
  std::optional<std::int64_t> acknowledgers{};
  std::int64_t copies = 0;   // how many servers hold each acknowledged write; 0 if not reported
  bool has_crashed = false;  // true if the service crashed; ignored if the hook succeeds
  pid_t watched_pid = 0;     // the service's main process, or 0 if the hook did not report it
  std::vector<std::string> facts{};
  std::string position_unit{};
  std::string acts_as{};  // "leader", "follower" or "none"; empty if not reported
  // The remaining fields describe the replication position that the hook prints on stdout.
  std::string history{};
  bool is_own_history = false;
  std::vector<std::string> former_histories{};
  std::int64_t replay_lag = 0;

  // Parses one line of a report. Returns false if `line` is not a report line.
  bool add_line(std::string_view line);
  // Adds the warnings and findings of another hook, but not its error.
  void add(const HookReport& other);
  // Encodes the error, the warnings and `cannot_reach_leader` as lines that add_line() can parse.
  std::string lines() const;
};

// Splits a stream of bytes into complete lines. A very long line is truncated.
class LineBuffer {
 public:
  std::vector<std::string> add(std::string_view bytes);
  std::string take_rest() { return std::exchange(partial_, {}); }

 private:
  std::string partial_;
};

// The file that CONCLAVE_REPORT names. It is an in-memory file rather than a pipe, so writing never
// blocks a hook, and nobody waits for a daemon that inherits it. Not thread-safe.
class ReportFile {
 public:
  using Environment = std::vector<std::pair<std::string, std::string>>;

  // Creates the file. Child processes inherit it until stop_passing_on() is called.
  ReportFile();
  void stop_passing_on() const;
  // Adds CONCLAVE_REPORT to `environment`. Its value is /dev/null if the file is unavailable.
  Environment named_in(Environment environment) const;

  // Returns whether the hook has reported progress since the last call.
  bool has_new_progress();
  // Returns the report, and empties the file for the next run. Call this after the hook has exited.
  HookReport take();

 private:
  void read_new_lines();

  UniqueFd file_;
  std::string path_ = "/dev/null";
  off_t offset_ = 0;
  std::pair<std::int64_t, std::int64_t> written_at_{};  // the file's mtime: seconds, nanoseconds
  LineBuffer buffer_;
  HookReport report_;
};

}  // namespace conclave::runner
