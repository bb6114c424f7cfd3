#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <utility>

namespace conclave::front {

using Clock = std::chrono::steady_clock;
using Time = Clock::time_point;

// The current time, and work that runs later. Pure: its owner sets the time.
class Timers {
 public:
  using Work = std::function<void()>;

  void at(Time when, Work work) { waiting_.emplace(when, std::move(work)); }

  // When the next work is due.
  Time next() const { return waiting_.empty() ? Time::max() : waiting_.begin()->first; }

  Time now() const { return now_; }
  void set_now(Time now) { now_ = now; }
  void run_due() {
    while (next() <= now_) {
      const Work work = std::move(waiting_.begin()->second);
      waiting_.erase(waiting_.begin());
      work();
    }
  }

 private:
  Time now_{};
  std::multimap<Time, Work> waiting_;
};

}  // namespace conclave::front
