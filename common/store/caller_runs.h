#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <vector>

#include <semaphore.h>

#include "conclave/store/executor.h"

namespace conclave {
class Store;
}

// Waking a thread costs about as much as a call to the store. So a thread that would only wait for
// an executor's tasks runs them itself, inline. client/README.md has the rules.
namespace conclave::caller_runs {

// Records how long a client's store has not responded; see DestructorWait in patience.h.
struct Silence {
  std::atomic<Instant> answered_at = Instant::min();  // a response after `since` ends the silence
  std::atomic<Instant> since = Instant::min();
  std::atomic<Instant> until = Instant::min();  // the silence is forgotten at this time
};

// An executor whose tasks may run on its callers' threads, still one at a time and in order. User
// code must run on the executor's own thread. So once post() is called from outside a task, callers
// run no more tasks: the posted task may be user code, or may register a user's callback.
class CallerRunsExecutor : public Executor {
 public:
  // Runs the task on this thread if no other task is queued, and posts it otherwise. Tasks passed
  // to these two methods must never call user code, except through call_user().
  virtual void run_or_post(Task task) = 0;
  virtual void post_to_own_thread(Task task) = 0;
  // From a task: runs `code` now if this is the executor's own thread, and posts it there if not.
  virtual void call_user(Task code) = 0;

  // Polls for responses and runs their tasks until `done`. May return early, or do nothing.
  virtual void work_until(const std::atomic<bool>& done) = 0;
  // Call with +1 when a thread sleeps until another thread fetches its response, and -1 afterwards.
  virtual void count_sleepers(int change) = 0;

  // Any thread may call this. Returns zero while no task runs.
  virtual Duration age_of_running_task() const = 0;
  Silence& silence() { return silence_; }

  // Registers the library's own Store. Call this before other threads use the executor. Any other
  // Store, such as a wrapper that logs, counts as user code.
  void set_own_store(const Store& store) { own_store_ = &store; }
  bool is_own_store(const Store& store) const { return own_store_ == &store; }

 private:
  const Store* own_store_ = nullptr;
  Silence silence_;
};

// These work with any executor. Unless it is a CallerRunsExecutor, they use a plain post() or a
// direct call. run_or_post() also uses post() if `store` is user code.
void run_or_post(Store& store, Executor::Task task);
void post_to_own_thread(Executor& executor, Executor::Task task);
// Fires `source` on the executor's own thread, because stop callbacks are user code.
void request_stop(Executor& executor, std::stop_source source);

// Wakes the one thread that waits for a task. Create it with std::make_shared.
class Wakeup : public std::enable_shared_from_this<Wakeup> {
 public:
  // If an executor is given, the waiting thread helps to run that executor's tasks.
  Wakeup() { ::sem_init(&wake_, 0, 0); }
  explicit Wakeup(Executor& executor);
  ~Wakeup() { ::sem_destroy(&wake_); }

  // From any thread.
  void notify();
  // Returns when notify() has been called since the last return, or after the timeout.
  void wait(std::optional<Duration> timeout = std::nullopt);

 private:
  friend class DeferredWakeups;

  // May be null. It is used only while a thread is in wait(), which keeps the executor alive.
  CallerRunsExecutor* loop_ = nullptr;
  std::mutex mutex_;
  sem_t wake_{};  // a condition variable would cost the woken thread one more system call
  std::atomic<bool> is_notified_ = false;  // changed under mutex_
  bool has_sleeper_ = false;               // guarded by mutex_
};

// Defers this thread's notify() calls until the destructor. A caller thus leaves the executor
// before the woken thread can preempt it and find the executor busy.
class DeferredWakeups {
 public:
  DeferredWakeups();
  ~DeferredWakeups();
  DeferredWakeups(const DeferredWakeups&) = delete;
  DeferredWakeups& operator=(const DeferredWakeups&) = delete;

 private:
  friend class Wakeup;

  DeferredWakeups* outer_;
  std::vector<std::shared_ptr<Wakeup>> wakeups_;
};

}  // namespace conclave::caller_runs
