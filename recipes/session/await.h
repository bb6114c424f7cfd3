#pragma once

#include <condition_variable>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <utility>

#include "conclave/machine/own_thread.h"
#include "conclave/store/caller_runs.h"
#include "conclave/store/store.h"

namespace conclave::session {

// A value that a task sets and a thread waits for. wait() has no timeout, so a task must set the
// value in the end, by a timer if need be.
//
// Threads: any. Share it between the task and the thread, so that each may end before the other.
template <class T>
class Completion {
 public:
  // Does nothing after the first call. It notifies under the lock, because the waiting thread may
  // destroy this object at once.
  void set(T value) {
    const std::lock_guard lock(mutex_);
    if (value_) return;
    value_.emplace(std::move(value));
    changed_.notify_all();
  }

  T wait() {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [&] { return value_.has_value(); });
    return std::move(*value_);
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  std::optional<T> value_;
};

// Runs `begin(set)` as a task and waits for the first call of set(value). T is a Result; in a
// forked child, where no task runs, it returns forked_child_error(), and in a completion handler
// own_thread_error().
template <class T, class Begin>
T await(Executor& executor, Begin begin) {
  if (!executor.runs_here()) return forked_child_error();
  if (machine::is_own_thread(executor)) return machine::own_thread_error();
  const auto completion = std::make_shared<Completion<T>>();
  executor.post([completion, begin = std::move(begin)]() mutable {
    begin([completion](T value) { completion->set(std::move(value)); });
  });
  // A thread of the library may get here while the user destroys the client.
  const std::stop_callback on_shutdown(executor.shutdown_token(),
                                       [&completion] { completion->set(forked_child_error()); });
  return completion->wait();
}

// A value that a task sets, and for which one thread waits while it runs the executor's tasks.
//
// Threads: any. Share it between the task and the thread, so that each may end before the other.
template <class T>
class InlineReply {
 public:
  explicit InlineReply(Executor& executor)
      : wakeup_(std::make_shared<caller_runs::Wakeup>(executor)) {}

  // Does nothing after the first call.
  void set(T value) {
    {
      const std::lock_guard lock(mutex_);
      if (value_) return;
      value_.emplace(std::move(value));
    }
    wakeup_->notify();
  }
  // Ends wait_for() without a value.
  void nudge() { wakeup_->notify(); }

  T wait() {
    for (;; wakeup_->wait()) {
      const std::lock_guard lock(mutex_);
      if (value_) return std::move(*value_);
    }
  }
  // Waits for a value, a nudge or the timeout; returns whether there is a value.
  bool wait_for(Duration timeout) {
    wakeup_->wait(timeout);
    const std::lock_guard lock(mutex_);
    return value_.has_value();
  }

 private:
  std::shared_ptr<caller_runs::Wakeup> wakeup_;
  std::mutex mutex_;
  std::optional<T> value_;
};

// Like await(), but faster. Only for tasks that lead to no user's code: see store/caller_runs.h.
template <class T, class Begin>
T await_inline(Store& store, Begin begin) {
  Executor& executor = store.executor();
  if (!executor.runs_here()) return forked_child_error();
  if (machine::is_own_thread(executor)) return machine::own_thread_error();
  const auto reply = std::make_shared<InlineReply<T>>(executor);
  caller_runs::run_or_post(store, [reply, begin = std::move(begin)]() mutable {
    begin([reply](T value) { reply->set(std::move(value)); });
  });
  return reply->wait();
}

}  // namespace conclave::session
