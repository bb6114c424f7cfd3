#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <thread>

#include "conclave/base/os/condition_variable.h"

namespace grpc {
class CompletionQueue;
}

namespace conclave::client {

// An operation that the completion queue returns when it is done.
class Tag {
 public:
  virtual ~Tag() = default;
  // Runs on the thread that polls.
  virtual void completed(bool ok) = 0;
};

// Polls gRPC's completion queue for all clients of the process. With a queue for each, gRPC would
// wake three threads for an answer: the one that polls, its successor, and the queue's.
//
// One thread polls at a time, usually the poller's own. After it has served the last waiting
// thread, it pauses for a few milliseconds, so that the next caller can poll for itself.
//
// Threads: any. Lifetime: shared; all operations must have completed before it is destroyed.
class Poller {
 public:
  static std::shared_ptr<Poller> of_this_process();

  Poller();
  ~Poller();
  Poller(const Poller&) = delete;
  Poller& operator=(const Poller&) = delete;

  grpc::CompletionQueue& queue() { return *queue_; }

  // Counts the threads and loops that need another thread to poll. While any do, polling goes on.
  void count_dependents(int change);
  // Whether a caller could poll now. The answer may be outdated at once.
  bool is_pausing();
  // During a pause, polls on this thread while `goes_on`, for some milliseconds at most.
  void poll_while(const std::function<bool()>& goes_on);
  // During a pause, handles the completions that have arrived since the last poll. Does not wait.
  void catch_up();

 private:
  using Clock = std::chrono::steady_clock;
  enum class Polling : std::uint8_t { own_thread, nobody, caller };

  void run();
  void wait_for_end_of_pause();
  bool begin_caller_poll(Clock::duration unpolled_min);
  void end_caller_poll();
  // Returns false if nothing has come within `timeout`.
  bool poll_once(Clock::duration timeout);

  std::unique_ptr<grpc::CompletionQueue> queue_;

  std::mutex mutex_;  // guards the next five; no other mutex is taken under it
  Polling polling_ = Polling::own_thread;
  Clock::time_point unpolled_since_{};
  int dependents_ = 0;
  bool has_served_ = false;  // a dependent has left since the last pause
  bool stopping_ = false;
  ConditionVariable wake_;

  std::thread thread_;
};

}  // namespace conclave::client
