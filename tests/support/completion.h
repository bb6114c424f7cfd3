#pragma once

#include <condition_variable>
#include <mutex>
#include <optional>
#include <utility>

namespace conclave::test {

// A value that one thread sets and another waits for, without a timeout.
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
    return std::move(value_.value());
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  std::optional<T> value_;
};

}  // namespace conclave::test
