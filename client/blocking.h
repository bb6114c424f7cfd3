#pragma once

#include <chrono>
#include <condition_variable>
#include <deque>
#include <mutex>
#include <optional>
#include <stop_token>
#include <utility>

#include "conclave/base/result.h"
#include "conclave/base/timeout.h"
#include "conclave/store/executor.h"

// For threads that wait for messages of the loop thread.
namespace conclave::client {

// A queue of items. Once it has ended and is empty, next() returns its last result again and again.
// Thread-safe.
template <class T>
class Mailbox {
 public:
  void push(T item) {
    {
      const std::lock_guard lock(mutex_);
      items_.push_back(std::move(item));
    }
    ready_.notify_one();
  }

  void end(Result<T> last) {
    {
      const std::lock_guard lock(mutex_);
      if (!last_) last_.emplace(std::move(last));
    }
    ready_.notify_all();
  }

  // `executor` runs the tasks that push the items.
  Result<T> next(const Executor& executor, const std::stop_token& stop,
                 std::optional<std::chrono::milliseconds> timeout) {
    if (!executor.runs_here()) return forked_child_error();
    const Duration length = timeout ? Timeout(*timeout).length() : Timeout::kLongest;
    std::unique_lock lock(mutex_);
    const auto ready = [this] { return !items_.empty() || last_.has_value(); };
    const bool would_wait = !ready() && length > Duration::zero() && !stop.stop_requested();
    if (would_wait && executor.runs_on_this_thread()) return own_thread_error();
    const bool came = ready_.wait_for(lock, stop, length, ready);
    if (!came) {
      if (stop.stop_requested()) return Error{Errc::cancelled, "stopped while waiting"};
      return Error{Errc::timed_out, "nothing came before the timeout"};
    }
    if (items_.empty()) return *last_;
    T item = std::move(items_.front());
    items_.pop_front();
    return item;
  }

 private:
  std::mutex mutex_;
  std::condition_variable_any ready_;
  std::deque<T> items_;  // guarded by mutex_, as is last_
  std::optional<Result<T>> last_;
};

}  // namespace conclave::client
