#pragma once

#include <condition_variable>
#include <deque>
#include <map>
#include <mutex>
#include <thread>
#include <utility>

#include "conclave/store/executor.h"

namespace conclave::client {

// The Executor of a running program: one thread, with timers on CLOCK_BOOTTIME.
//
// Lifetime: the destructor waits for the task that is running and destroys the others, also those
// that are posted later. Do not destroy it from one of its own tasks, nor in a forked child, which
// does not have its thread.
class LoopExecutor final : public Executor {
 public:
  LoopExecutor();
  ~LoopExecutor() override;

  LoopExecutor(const LoopExecutor&) = delete;
  LoopExecutor& operator=(const LoopExecutor&) = delete;

  Instant now() const override { return BootClock::now(); }
  void post(Task task) override;
  TimerId run_at(Instant when, Task task) override;
  void cancel(TimerId timer) override;
  bool runs_here() const override;
  // False in a child that was forked while its parent had a loop. The child could make a new loop,
  // but it does not have gRPC's threads either, so no gRPC call would ever end.
  static bool any_runs_here();

  bool on_loop_thread() const { return std::this_thread::get_id() == thread_.get_id(); }
  // Stops and joins the thread, as the destructor does. Call it before destroying objects that may
  // still post tasks, and destroy the loop after them.
  void stop();

 private:
  void run();
  // Runs one timer that is due; false: there was none.
  bool run_due_timer();

  const unsigned forks_before_;

  std::mutex mutex_;
  std::condition_variable wake_;
  std::deque<Task> tasks_;  // guarded by mutex_
  bool stopping_ = false;   // guarded by mutex_

  // Only the loop thread uses these. Timers of the same instant run in the order of their ids.
  std::map<std::pair<Instant, TimerId>, Task> timers_;
  std::map<TimerId, Instant> timer_instants_;
  TimerId next_timer_ = 1;

  std::thread thread_;
};

}  // namespace conclave::client
