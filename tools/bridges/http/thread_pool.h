#pragma once

#include <condition_variable>
#include <cstddef>
#include <deque>
#include <functional>
#include <mutex>
#include <thread>
#include <vector>

namespace conclave::http {

// Runs what a handler must not wait for: in order, on threads that are started as they are needed.
// Thread-safe. The destructor waits for the jobs that have begun, and drops the others.
class ThreadPool {
 public:
  ThreadPool(std::size_t threads_max, std::size_t queued_max)
      : threads_max_(threads_max), queued_max_(queued_max) {}

  // Returns false if the job is not taken: all threads are busy, and the queue is full.
  [[nodiscard]] bool run(std::function<void()> job);

 private:
  void work(const std::stop_token& stop);

  const std::size_t threads_max_;
  const std::size_t queued_max_;
  std::mutex mutex_;
  std::condition_variable_any has_job_;
  std::deque<std::function<void()>> queue_;
  std::size_t unfinished_ = 0;  // queued or running
  std::vector<std::jthread> threads_;
};

}  // namespace conclave::http
