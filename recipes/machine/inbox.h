#pragma once

#include <deque>
#include <mutex>
#include <optional>
#include <stop_token>
#include <utility>

#include "conclave/base/os/condition_variable.h"
#include "conclave/machine/wait_until.h"

namespace conclave::machine {

// A thread-safe queue that passes values from the executor's thread to a waiting thread.
template <class T>
class Inbox {
 public:
  void push(T value) {
    const std::lock_guard lock(mutex_);
    values_.push_back(std::move(value));
    changed_.notify_all();
  }
  std::optional<T> pop(const Executor& executor, const std::stop_token& stop,
                       std::optional<Instant> deadline) {
    std::unique_lock lock(mutex_);
    if (!wait_until(executor, changed_, lock, stop, deadline,
                    [this] { return !values_.empty(); })) {
      return std::nullopt;
    }
    T value = std::move(values_.front());
    values_.pop_front();
    return value;
  }

 private:
  std::mutex mutex_;
  StoppableConditionVariable changed_;
  std::deque<T> values_;
};

}  // namespace conclave::machine
