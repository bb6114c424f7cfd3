#include "conclave/http/thread_pool.h"

#include <exception>
#include <utility>

#include "conclave/base/os/resources.h"

namespace conclave::http {

bool ThreadPool::run(std::function<void()> job) {
  const std::lock_guard lock(mutex_);
  if (unfinished_ >= threads_max_ + queued_max_) return false;
  if (unfinished_ >= threads_.size() && threads_.size() < threads_max_) {
    const Result<void> started = try_to_start(
        [this] { threads_.emplace_back([this](const std::stop_token& stop) { work(stop); }); });
    if (!started && (threads_.empty() || queued_max_ == 0)) return false;
  }
  ++unfinished_;
  queue_.push_back(std::move(job));
  has_job_.notify_one();
  return true;
}

void ThreadPool::work(const std::stop_token& stop) {
  std::unique_lock lock(mutex_);
  while (has_job_.wait(lock, stop, [this] { return !queue_.empty(); }) && !stop.stop_requested()) {
    std::function<void()> job = std::move(queue_.front());
    queue_.pop_front();
    lock.unlock();
    try {
      std::exchange(job, nullptr)();
    } catch (const std::exception&) {  // NOLINT(bugprone-empty-catch)
      // Destroying the job has also destroyed its Reply, which sends the client status 500.
    }
    lock.lock();
    --unfinished_;
  }
}

}  // namespace conclave::http
