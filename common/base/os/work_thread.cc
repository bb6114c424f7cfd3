#include "conclave/base/os/work_thread.h"

#include <utility>

#include "conclave/base/os/signal_mask.h"

namespace conclave {

WorkThread::WorkThread() : thread_(thread_without_signals<std::thread>([this] { run(); })) {}

WorkThread::~WorkThread() {
  stop();
}

void WorkThread::stop() {
  {
    const std::lock_guard guard(mutex_);
    stopping_ = true;
  }
  changed_.notify_one();
  if (thread_.joinable()) thread_.join();
}

void WorkThread::cancel() {
  {
    const std::lock_guard guard(mutex_);
    is_cancelled_ = true;
  }
  stop();
  waiting_.clear();
}

void WorkThread::run_soon(std::move_only_function<void()> work) {
  {
    const std::lock_guard guard(mutex_);
    if (is_cancelled_) return;
    waiting_.push_back(std::move(work));
  }
  changed_.notify_one();
}

void WorkThread::run() {
  std::unique_lock lock(mutex_);
  for (;;) {
    changed_.wait(lock, [this] { return stopping_ || !waiting_.empty(); });
    if (waiting_.empty() || is_cancelled_) return;
    {
      std::move_only_function<void()> work = std::move(waiting_.front());
      waiting_.pop_front();
      lock.unlock();
      work();
    }
    lock.lock();
  }
}

}  // namespace conclave
