#pragma once

#include <atomic>
#include <deque>
#include <memory>
#include <memory_resource>
#include <mutex>
#include <stop_token>
#include <thread>
#include <unordered_map>
#include <utility>

#include "conclave/base/os/condition_variable.h"
#include "conclave/base/timer_queue.h"
#include "conclave/store/caller_runs.h"

namespace conclave::client {

class Poller;

// The Executor of a running program: one thread, with timers on CLOCK_BOOTTIME. Once it has a
// poller, callers may also run its tasks. Timers always run on its own thread.
//
// Lifetime: the destructor waits for the task that is running and destroys the others, also those
// that are posted later. Do not destroy it from one of its own tasks, nor in a forked child, which
// does not have its thread.
class LoopExecutor final : public caller_runs::CallerRunsExecutor {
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
  bool runs_on_this_thread() const override;
  std::shared_ptr<void> keep_in_memory() const override { return owner_.lock(); }
  std::stop_token shutdown_token() const override { return shutdown_.get_token(); }
  // What keep_in_memory() shares. Set it before another thread can ask.
  void set_owner(std::weak_ptr<void> owner) { owner_ = std::move(owner); }
  bool is_in_forked_child() const;
  // False in a child that was forked while its parent had a loop. The child could make a new loop,
  // but it does not have gRPC's threads either, so no gRPC call would ever end.
  static bool any_runs_here();

  void run_or_post(Task task) override;
  void post_to_own_thread(Task task) override;
  void call_user(Task code) override;
  void work_until(const std::atomic<bool>& done) override;
  void count_sleepers(int change) override;
  Duration age_of_running_task() const override;

  // Call it once, before anything is posted.
  Poller& attach_poller();
  // run_or_post() for the thread that polls.
  void deliver(Task task);

  bool on_loop_thread() const { return std::this_thread::get_id() == thread_.get_id(); }
  // Stops and joins the thread, as the destructor does. Call it before destroying objects that may
  // still post tasks, and destroy the loop after them.
  void stop();

  // A loop that stays in memory ends in these three steps. After close(), runs_here() is false.
  void close() { is_closed_ = true; }
  // Like stop(), but first runs the tasks that are posted, fires shutdown_token(), and runs `last`.
  void stop_after(Task last);
  // Gives up its share of the process's poller. No completion may be expected any more.
  void retire();

 private:
  struct Queued {
    Task task;
    bool is_for_own_thread = false;
  };

  void enqueue(Queued queued);
  void forbid_inline();
  bool is_idle();
  bool is_crowded() const;
  void run();
  void run_task(Task& task) noexcept;
  void run_first_task(std::unique_lock<std::mutex>& lock);
  void run_due_timer();

  const unsigned forks_before_;
  std::weak_ptr<void> owner_;
  std::stop_source shutdown_;
  std::atomic<bool> is_closed_ = false;
  bool is_retired_ = false;
  std::shared_ptr<Poller> poller_;
  std::atomic<bool> allows_inline_ = false;  // a caller reads it under mutex_ before each task
  std::atomic<Instant> task_began_ = Instant::max();  // of the task that is running
  std::atomic<Instant> crowded_until_ = Instant::min();

  std::mutex mutex_;
  ConditionVariable wake_;
  std::deque<Queued> tasks_;  // guarded by mutex_, as are the next three
  bool stopping_ = false;
  bool is_busy_ = false;               // a thread runs tasks
  Instant wakes_at_ = Instant::min();  // the loop thread, at the latest

  // These belong to the thread that has set is_busy_, and otherwise to mutex_.
  using Timers = TimerQueue<Instant, std::pair<TimerId, Task>>;
  std::pmr::unsynchronized_pool_resource timer_memory_;  // each call sets and cancels timers
  Timers timers_{&timer_memory_};
  std::pmr::unordered_map<TimerId, Timers::Handle> timers_by_id_{&timer_memory_};
  TimerId next_timer_ = 1;

  std::thread thread_;
};

}  // namespace conclave::client
