#pragma once

#include <atomic>
#include <functional>
#include <utility>

#include "conclave/base/clock.h"
#include "conclave/base/timeout.h"
#include "conclave/store/executor.h"

namespace conclave::session {

// The deadline for the holder's next heartbeat; see Holding::heartbeat().
//
// Threads: any thread may call due(), is_overdue() and expect(). Call the others only in the
// executor's tasks. expect() and expire_or_wait() both compare and swap the time, so a heartbeat
// that races with its expiry either counts fully or not at all.
class Heartbeat {
 public:
  Instant due() const { return due_.load(); }
  bool is_overdue(Executor& executor) const {
    const Instant limit = due();
    return limit != Instant::max() && executor.now() >= limit;
  }

  // Returns true if the time has moved earlier, so that expire_or_wait() must set the timer anew.
  // Otherwise the timer can stay, because it reads the time again when it fires.
  bool expect(Instant now, Duration within) {
    const Instant next = within >= Timeout::kLongest ? Instant::max() : now + within;
    Instant former = due();
    while (now < former && !due_.compare_exchange_weak(former, next)) {
    }
    return next < former;
  }

  void set_on_overdue(std::function<void()> on_overdue) { on_overdue_ = std::move(on_overdue); }

  // After the deadline, calls `on_overdue` and returns true. Before it, schedules `check_again`.
  bool expire_or_wait(Executor& executor, Executor::Task check_again) {
    Instant limit = due();
    if (executor.now() < limit || !due_.compare_exchange_strong(limit, Instant::min())) {
      if (limit != Instant::max()) timer_ = executor.run_at(limit, std::move(check_again));
      return false;
    }
    if (on_overdue_) on_overdue_();
    return true;
  }

  void cancel_timer(Executor& executor) { executor.cancel(std::exchange(timer_, 0)); }

 private:
  // Instant::max(): no limit. Instant::min(): the claim was given up because the limit had passed.
  std::atomic<Instant> due_ = Instant::max();
  Executor::TimerId timer_ = 0;
  std::function<void()> on_overdue_;
};

}  // namespace conclave::session
