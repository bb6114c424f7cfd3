#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <span>
#include <stop_token>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "conclave/base/backoff.h"
#include "conclave/base/os/unique_fd.h"
#include "conclave/runner/guardian/guarded_command.h"
#include "conclave/runner/health/hook_report.h"

namespace conclave::runner {

// A monitor's answer for one round of checks. A default-constructed answer tells the caller to run
// the hooks `check` and `priority-from` instead.
struct MonitorResponse {
  enum class Health : std::uint8_t { ok, fail, check };
  Health health = Health::check;
  // The service's replication position, or nullopt if the hook `priority-from` must supply it.
  std::optional<std::int64_t> position{};
  HookReport report{};

  // Parses an answer such as "ok 4711". Returns false, and changes nothing, for any other line.
  bool take_line(std::string_view line);
};

// Runs the hook `monitor`, a long-lived process that answers one question at a time. The monitor
// queries the service only after reading a question, so an answer is never older than the call that
// returns it. Not thread-safe.
class Monitor {
 public:
  using Environment = ReportFile::Environment;

  // Forks, so the process must be single-threaded. The shell command `line` starts at the first
  // ask(). Messages call the monitor `name`. Fails with `io` if a system call fails.
  static Result<Monitor> prepare(const std::string& line, std::string name, Environment environment,
                                 std::span<char> command_line);

  // Queries the monitor, and blocks for at most `timeout`. A timeout counts as a failed check if
  // the monitor has ever answered. A monitor that exits or breaks the protocol yields a default
  // MonitorResponse. After any such fault, it is terminated, and a later call restarts it.
  MonitorResponse ask(std::string_view role, std::string_view leader, Duration timeout,
                      const std::stop_token& stop);
  // Sleeps until `deadline`. Returns true early if the monitor or the watched process exits. The
  // monitor names the watched process with `watch-pid`. Each exit is reported only once.
  bool await_exit(Instant deadline, const std::stop_token& stop);
  // Writes `values` to the file that CONCLAVE_CANDIDATES names, one per line. Unlike the other
  // methods, this may be called while another thread is in ask().
  void set_peers(const std::vector<std::string>& values) const;
  // Updates the monitor's environment. If a value has changed, the next ask() restarts the monitor.
  void update(const Environment& variables);
  void stop();

 private:
  struct Pipe {
    UniqueFd read_end;
    UniqueFd write_end;
  };
  Monitor(GuardedCommand line, Pipe questions, Pipe responses, UniqueFd peers, std::string name,
          Environment environment)
      : line_(std::move(line)),
        questions_(std::move(questions)),
        answers_(std::move(responses)),
        peers_(std::move(peers)),
        name_(std::move(name)),
        environment_(std::move(environment)) {}

  bool start(Instant deadline, const std::stop_token& stop);
  // Fails with timed_out, or with `io` if the monitor exits or breaks the protocol.
  Result<MonitorResponse> await_response(Instant deadline, const std::stop_token& stop);
  void watch(pid_t pid);

  enum class State : std::uint8_t { stopped, running, ending };

  GuardedCommand line_;
  Pipe questions_;
  Pipe answers_;
  UniqueFd peers_;
  std::string name_;
  Environment environment_;
  State state_ = State::stopped;
  // Until the first answer, the hook may be an unrelated script, so a timeout fails no check.
  bool has_answered_ = false;
  std::string told_;  // the last error that was logged
  pid_t watched_pid_ = 0;
  UniqueFd watched_;  // a pidfd that becomes readable when watched_pid_ exits
  Instant start_at_{};
  Backoff pauses_{std::chrono::milliseconds(500), std::chrono::minutes(5)};
};

}  // namespace conclave::runner
