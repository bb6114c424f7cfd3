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

// What a monitor says about one round. The default leaves everything to the other hooks.
struct MonitorAnswer {
  enum class Health : std::uint8_t { ok, fail, check };
  Health health = Health::check;
  std::optional<std::int64_t> position{};  // nullopt: priority-from has to be run
  HookReport report{};

  // Takes a line such as "ok 4711". Returns false, and changes nothing, for any other line.
  bool take_line(std::string_view line);
};

// The hook `monitor`: a process that keeps running, and answers one question at a time. Since it
// asks the service only after it has read the question, an answer is never older than the call
// that returns it. Not thread-safe.
class Monitor {
 public:
  using Environment = ReportFile::Environment;

  // Forks, so the process must have one thread. The line starts with the first question.
  // `name` is for messages. Errors: io: the kernel refuses.
  static Result<Monitor> prepare(const std::string& line, std::string name, Environment environment,
                                 std::span<char> command_line);

  // Blocks for `timeout` at most. A monitor that is too slow has failed the round. One that exits
  // or breaks the protocol says nothing about the service, and gets the default answer. Either is
  // terminated, and a later call starts a new one.
  MonitorAnswer ask(std::string_view role, std::string_view leader, Duration timeout,
                    const std::stop_token& stop);
  // Blocks between two questions. Returns true early if the monitor ends, or the process that its
  // last answer has named in a line `watch-pid`. Each such end is returned only once.
  bool await_exit(Instant deadline, const std::stop_token& stop);
  // Replaces the lines of the file that the monitor knows as CONCLAVE_CANDIDATES. Unlike the other
  // methods, this may be called while another thread asks a question.
  void set_peers(const std::vector<std::string>& values) const;
  // If one of these variables has a new value, the next question goes to a new process.
  void update(const Environment& variables);
  // Terminates the monitor, and waits a short time for its end.
  void stop();

 private:
  struct Pipe {
    UniqueFd read_end;
    UniqueFd write_end;
  };
  Monitor(GuardedCommand line, Pipe questions, Pipe answers, UniqueFd peers, std::string name,
          Environment environment)
      : line_(std::move(line)),
        questions_(std::move(questions)),
        answers_(std::move(answers)),
        peers_(std::move(peers)),
        name_(std::move(name)),
        environment_(std::move(environment)) {}

  bool start(Instant deadline, const std::stop_token& stop);
  // Errors: timed_out; io, with what the monitor has done wrong.
  Result<MonitorAnswer> await_answer(Instant deadline, const std::stop_token& stop);
  void watch(pid_t pid);

  enum class State : std::uint8_t { stopped, running, ending };

  GuardedCommand line_;
  Pipe questions_;
  Pipe answers_;
  UniqueFd peers_;
  std::string name_;
  Environment environment_;
  State state_ = State::stopped;
  bool has_answered_ = false;  // ever; until then the file may be some other script of that name
  std::string told_;           // the last fault
  pid_t watched_pid_ = 0;
  UniqueFd watched_;  // becomes readable when that process ends
  Instant start_at_{};
  Backoff pauses_{std::chrono::milliseconds(500), std::chrono::minutes(5)};
};

}  // namespace conclave::runner
