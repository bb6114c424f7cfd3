#pragma once

#include <chrono>

#include "conclave/base/timer_queue.h"

namespace conclave::front {

using Clock = std::chrono::steady_clock;
using Time = Clock::time_point;

// The current time, and work that runs later. Pure: its owner sets the time.
class Timers : public TimerQueue<Time> {
 public:
  Time now() const { return now_; }
  void set_now(Time now) { now_ = now; }
  void run_due() { run_until(now_); }

 private:
  Time now_{};
};

}  // namespace conclave::front
