#pragma once

#include <atomic>
#include <cstddef>
#include <functional>
#include <mutex>
#include <optional>
#include <stop_token>
#include <vector>

#include "conclave/base/os/unique_fd.h"
#include "conclave/runner/supervisor/supervisor.h"

namespace conclave::runner {

// Lets a worker run several commands at once. A *job* is a thread that works on one task after
// another, with blocking calls. Each job has a guardian of its own. The main thread talks to all
// guardians, and reads the signals.
//
// Threads: run() is for the main thread, and the other methods are for the jobs.
class Jobs {
 public:
  // There is one job for each of the supervisor's guardians. With `finishes_on_stop`, the first
  // SIGTERM or SIGINT is not passed on to the commands.
  Jobs(Supervisor& supervisor, bool finishes_on_stop);

  // Calls `work` once for each job, with its number, and blocks until all calls have returned.
  // Errors: io.
  Result<void> run(const std::function<void(std::size_t)>& work);

  // Runs the job's command, and blocks until it has ended. Meanwhile this thread calls `accompany`,
  // with a token that fires at that end. Returns nullopt if a signal has come before the start.
  std::optional<CommandEnd> run_command(std::size_t job, const HeldTurn& turn,
                                        const std::function<void(std::stop_token)>& accompany);

  // Fires when no further task is to be taken.
  std::stop_token closed() const { return closed_.get_token(); }
  // Returns false if the jobs were closed already.
  bool close() { return closed_.request_stop(); }
  // Fires at the first signal that asks for an end. No command starts after that.
  std::stop_token signalled() const { return signalled_.get_token(); }
  // Fires when this process is to exit as soon as its commands have ended.
  std::stop_token stopped() const { return stopped_.get_token(); }
  // For a signal that has reached a command, and perhaps not this process.
  void on_command_signal(int signal);
  // The last signal that has asked for an end; 0: none.
  int signal() const { return signal_; }

 private:
  // A job's request, on that job's stack.
  struct Run {
    const HeldTurn& turn;
    std::optional<RunningCommand> command{};
    std::optional<CommandEnd> end{};
    std::stop_source ended{};
  };

  void note_signal(int signal);
  void on_signal(int signal);
  std::vector<int> attend_commands();
  void wake() const;

  Supervisor& supervisor_;
  bool finishes_on_stop_;
  std::optional<Instant> spared_at_;  // when the first signal came, if it was not passed on
  std::stop_source closed_;
  std::stop_source signalled_;
  std::stop_source stopped_;
  std::atomic<int> signal_ = 0;
  UniqueFd wake_;  // readable when a job has a request, or has returned
  std::mutex mutex_;
  std::vector<Run*> runs_;  // by job, or null; guarded by mutex_
};

}  // namespace conclave::runner
