#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <utility>

#include "conclave/base/result.h"
#include "conclave/base/timeout.h"
#include "conclave/store/caller_runs.h"
#include "conclave/store/executor.h"

// For threads that wait for answers of the loop thread.
namespace conclave::client {

// A call for which one thread waits. Thread-safe.
class PendingCall {
 public:
  explicit PendingCall(Executor& loop) : wakeup_(std::make_shared<caller_runs::Wakeup>(loop)) {}

  // The loop calls this before it sends anything. False: the waiting thread has given up.
  bool begin();

 protected:
  void notify_answered();
  std::optional<Error> wait_for_answer(const std::stop_token& stop, Errc if_under_way);

 private:
  enum class State : std::uint8_t { queued, begun, answered, given_up };

  const std::shared_ptr<caller_runs::Wakeup> wakeup_;
  std::atomic<State> state_ = State::queued;
};

template <class T>
class Answer : public PendingCall {
 public:
  using PendingCall::PendingCall;

  // Call it once.
  void set(Result<T> result) {
    result_.emplace(std::move(result));
    notify_answered();
  }

  // Blocks until there is an answer or `stop` is requested. After a stop it returns Errc::cancelled
  // if the call had not begun, and then it is never sent. Otherwise it returns `if_under_way`.
  Result<T> wait(const std::stop_token& stop, Errc if_under_way) {
    if (auto stopped = wait_for_answer(stop, if_under_way)) return *std::move(stopped);
    return std::move(*result_);
  }

 private:
  std::optional<Result<T>> result_;  // read only after notify_answered()
};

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
