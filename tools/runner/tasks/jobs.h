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
// Call run() on the main thread, and the other methods on the jobs' threads.
class Jobs {
 public:
  // There is one job for each of the supervisor's guardians. With `finishes_on_stop`, the first
  // SIGTERM or SIGINT is not passed on to the commands.
  Jobs(Supervisor& supervisor, bool finishes_on_stop);

  // Calls `work` once for each job, with its number, and blocks until all calls have returned.
  // Errors: io.
  Result<void> run(const std::function<void(std::size_t)>& work);

  // Runs the job's command, and blocks until it exits. Meanwhile it calls `accompany`, whose token
  // fires when the command exits. Returns nullopt if a signal came before the command could start.
  std::optional<CommandEnd> run_command(std::size_t job, const HeldTurn& turn,
                                        const std::function<void(std::stop_token)>& accompany);

  // Returns a token that fires when the jobs must stop taking new tasks.
  std::stop_token closed() const { return closed_.get_token(); }
  // Stops the jobs from taking new tasks. Returns false if they were already stopped.
  bool close() { return closed_.request_stop(); }
  // Returns a token that fires at the first termination signal. No command starts after that.
  std::stop_token signalled() const { return signalled_.get_token(); }
  // Returns a token that fires when this process must exit as soon as its commands have exited.
  std::stop_token stopped() const { return stopped_.get_token(); }
  // Call this if a command received a termination signal, which this process may have missed.
  void on_command_signal(int signal);
  // Returns the last termination signal, or 0 if none has arrived.
  int signal() const { return signal_; }

 private:
  // A job's request to run its command. The object lives on the stack of the job's thread.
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
  std::optional<Instant> spared_at_;  // when a stop signal was withheld from the commands
  std::stop_source closed_;
  std::stop_source signalled_;
  std::stop_source stopped_;
  std::atomic<int> signal_ = 0;
  UniqueFd wake_;  // becomes readable when a job has a request or has finished
  std::mutex mutex_;
  std::vector<Run*> runs_;  // each job's pending request, or null; guarded by mutex_
};

}  // namespace conclave::runner
