#pragma once

#include <functional>
#include <vector>

#include "conclave/front/connections/timers.h"

namespace conclave::front {

// Batches the lease renewals of many idle clients into rounds, so that a whole round shares one log
// entry and one disk sync. At a low rate of renewals, none is delayed.
class RenewalRounds {
 public:
  using Work = std::function<void()>;

  explicit RenewalRounds(Timers& timers) : timers_(timers) {}

  // Returns how long a renewal may be delayed. `silence` is the time since its stream's last
  // response, so a client that renews in a tight loop is not delayed. `left` is the remaining TTL.
  static Clock::duration max_delay_of(Clock::duration silence, Clock::duration left);

  // Runs `submit` within `max_delay`. Functions run in the order in which they were added.
  void add(Clock::duration max_delay, Work submit);

 private:
  bool count_and_check_busy();
  void run_round();

  Timers& timers_;
  std::vector<Work> waiting_;
  Time last_round_at_{};
  Time next_round_at_ = Time::max();
  Time counted_since_{};
  int counted_ = 0;
  bool was_busy_ = false;  // true if renewals were frequent in the second before counted_since_
};

}  // namespace conclave::front
