#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <stop_token>

#include "conclave/base/clock.h"
#include "conclave/base/error.h"

namespace conclave {

// A clock, and tasks that run one at a time: the port through which the client and the recipes
// learn the time. A client's loop thread implements it, and a simulation replaces it with virtual
// time.
//
// Threads: run_at() and cancel() only from within a task; everything else from any thread.
// Posted tasks run in the order of post(), timers in the order of their instants.
class Executor {
 public:
  using Task = std::function<void()>;
  using TimerId = std::uint64_t;  // 0: none

  virtual ~Executor() = default;

  virtual Instant now() const = 0;
  // Milliseconds since 1970 by the wall clock, which may jump. A simulation has its own.
  virtual std::int64_t wall_clock_ms() const {
    const auto since_1970 = std::chrono::system_clock::now().time_since_epoch();
    return std::chrono::duration_cast<std::chrono::milliseconds>(since_1970).count();
  }
  virtual void post(Task task) = 0;
  virtual TimerId run_at(Instant when, Task task) = 0;
  // Does nothing if the timer has run already or is 0.
  virtual void cancel(TimerId timer) = 0;

  // Returns false in a forked child, and once the executor's Client has been destroyed. The
  // executor runs no tasks then, so a call that waited for one would never return.
  virtual bool runs_here() const { return true; }
  // Whether the calling thread is running one of this executor's tasks, where a call that waited
  // for another task would never return. The library's blocking calls then fail instead.
  virtual bool runs_on_this_thread() const { return false; }

  // These two let a handle outlive its Client. The pointer keeps the executor and its Store in
  // memory, but not running. It is null if their owner must see to that.
  virtual std::shared_ptr<void> keep_in_memory() const { return nullptr; }
  // Fires within the last task that the executor runs.
  virtual std::stop_token shutdown_token() const { return {}; }
};

// The error of a blocking call where runs_here() is false.
inline Error forked_child_error() {
  return {Errc::invalid_argument,
          "the client has been destroyed, or this process was forked from one that had a client, "
          "and can use none: connect after the fork, or run another program"};
}

// The error of a blocking call where runs_on_this_thread() is true.
inline Error own_thread_error() {
  return {Errc::invalid_argument,
          "a blocking call on the client's own thread would wait for itself: make it on another "
          "thread, or use its form with a completion handler",
          ErrorReason::would_deadlock};
}

}  // namespace conclave
