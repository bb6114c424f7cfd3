#pragma once

#include <chrono>
#include <optional>

#include "conclave/base/clock.h"
#include "conclave/base/error.h"
#include "conclave/store/caller_runs.h"
#include "conclave/store/executor.h"

// Limits how long a thread waits for an executor's tasks. The tasks enforce deadlines, since they
// know why a call failed. But a user's callback can block them, so the thread checks the clock too.
namespace conclave {

// Whether one task has been running for so long that it is probably waiting for something.
bool is_blocked(const Executor& executor);

// The error for a thread that has stopped waiting. Unless `has_begun`, the request is never sent.
Error no_reply_error(const Executor& executor, bool has_begun, bool is_write);

class Patience {
 public:
  static constexpr Duration kUsualSlack = std::chrono::milliseconds(500);

  // `slack` is how long after the deadline an executor that is not blocked may still reply.
  Patience(const Executor& executor, Duration slack) : executor_(executor), slack_(slack) {}

  // Returns how long to wait for the reply before calling this again, or nullopt to give up.
  std::optional<Duration> next_wait(Instant deadline);

 private:
  const Executor& executor_;
  Duration slack_;
  // When we noticed the deadline. The slack starts then, since the process may have been paused.
  std::optional<Instant> noticed_at_;
};

// The wait of a destructor that releases something. While the store does not respond, a client's
// destructors share one timeout, so that a shutdown does not take longer with each handle.
// Keep the object for as long as the wait lasts.
class DestructorWait {
 public:
  DestructorWait(Executor& executor, Duration timeout);
  ~DestructorWait();
  DestructorWait(const DestructorWait&) = delete;
  DestructorWait& operator=(const DestructorWait&) = delete;

  Duration timeout() const { return timeout_; }

 private:
  caller_runs::CallerRunsExecutor* loop_;  // may be null
  Duration timeout_;
  Instant began_;
};

}  // namespace conclave
