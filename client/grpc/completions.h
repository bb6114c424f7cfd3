#pragma once

#include <cstddef>
#include <mutex>
#include <utility>

#include "conclave/base/os/condition_variable.h"
#include "conclave/client/grpc/loop.h"
#include "conclave/client/grpc/poller.h"

namespace conclave::client {

// Passes the gRPC completions of one channel factory to its event loop, and counts the outstanding
// completions. The destructor waits for them.
//
// Threads: any.
class Completions {
 public:
  explicit Completions(LoopExecutor& loop) : loop_(loop), queue_(loop.attach_poller().queue()) {}
  ~Completions() {
    std::unique_lock lock(mutex_);
    none_expected_.wait(lock, [this] { return expected_ == 0; });
  }
  Completions(const Completions&) = delete;
  Completions& operator=(const Completions&) = delete;

  grpc::CompletionQueue& queue() { return queue_; }

  // Call deliver() exactly once for each call of expect().
  void expect() {
    const std::lock_guard lock(mutex_);
    ++expected_;
  }
  void deliver(Executor::Task task, std::size_t reply_bytes) {
    if (reply_bytes > kLongReplyBytes) {
      loop_.post_to_own_thread(std::move(task));
    } else {
      loop_.deliver(std::move(task));
    }
    // Notify under the lock, because the waiting destructor may return at once.
    const std::lock_guard lock(mutex_);
    if (--expected_ == 0) none_expected_.notify_all();
  }

 private:
  // The polling thread serves all clients, so longer responses are decoded on the loop's thread.
  static constexpr std::size_t kLongReplyBytes = std::size_t{64} << 10;

  LoopExecutor& loop_;
  grpc::CompletionQueue& queue_;
  std::mutex mutex_;
  ConditionVariable none_expected_;
  std::size_t expected_ = 0;  // guarded by mutex_
};

}  // namespace conclave::client
