#pragma once

#include <condition_variable>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <utility>

#include "conclave/machine/own_thread.h"
#include "conclave/store/executor.h"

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

}  // namespace conclave::session
