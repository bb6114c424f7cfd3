#pragma once

#include <chrono>
#include <deque>
#include <functional>
#include <mutex>
#include <thread>
#include <unordered_map>
#include <utility>

#include "conclave/base/os/unique_fd.h"

namespace conclave::bench {

// A thread that reacts to descriptors, and runs tasks after a fixed delay. It asks for a real-time
// priority, so that the delay holds while the measured programs keep all cores busy.
//
// Threads: call after_delay() and forget() only from a handler or a task.
class DelayThread {
 public:
  using Task = std::function<void()>;

  explicit DelayThread(std::chrono::microseconds delay);

  // Calls `on_readable` whenever the descriptor can be read. From any thread.
  void watch(int descriptor, Task on_readable);
  void forget(int descriptor);
  // The tasks run in the order in which they were given.
  void after_delay(Task task);

 private:
  using Clock = std::chrono::steady_clock;

  void run(const std::stop_token& stop);
  void run_due_tasks();

  const std::chrono::microseconds delay_;
  UniqueFd epoll_;
  UniqueFd timer_;
  std::mutex mutex_;  // guards handlers_
  std::unordered_map<int, Task> handlers_;
  std::deque<std::pair<Clock::time_point, Task>> tasks_;
  Clock::time_point armed_for_;
  std::jthread thread_;
};

}  // namespace conclave::bench
