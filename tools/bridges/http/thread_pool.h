#pragma once

#include <cstddef>
#include <deque>
#include <functional>
#include <mutex>
#include <thread>
#include <vector>

#include "conclave/base/os/condition_variable.h"

namespace conclave::http {

// Runs blocking jobs for HTTP handlers. Jobs start in order, on threads that are created on demand.
// The class is thread-safe. The destructor waits for the running jobs, and drops the queued jobs.
class ThreadPool {
 public:
  ThreadPool(std::size_t threads_max, std::size_t queued_max)
      : threads_max_(threads_max), queued_max_(queued_max) {}

  // Queues the job. Drops it and returns false if all threads are busy and the queue is full.
  [[nodiscard]] bool run(std::function<void()> job);

 private:
  void work(const std::stop_token& stop);

  const std::size_t threads_max_;
  const std::size_t queued_max_;
  std::mutex mutex_;
  StoppableConditionVariable has_job_;
  std::deque<std::function<void()>> queue_;
  std::size_t unfinished_ = 0;  // the number of queued and running jobs
  std::vector<std::jthread> threads_;
};

}  // namespace conclave::http
