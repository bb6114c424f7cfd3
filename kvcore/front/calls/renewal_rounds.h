#pragma once

#include <functional>
#include <vector>

#include "conclave/front/connections/timers.h"

namespace conclave::front {

// Passes the renewals of many idle clients to the handler in rounds, so that each round shares one
// log entry and one sync. While renewals are few, none waits.
class RenewalRounds {
 public:
  using Work = std::function<void()>;

  explicit RenewalRounds(Timers& timers) : timers_(timers) {}

  // How long a renewal may wait. `silence`: since its stream was last answered, so that a client
  // that asks again as soon as it has an answer does not wait. `left`: of the lease's TTL.
  static Clock::duration max_delay_of(Clock::duration silence, Clock::duration left);

  // Runs `submit` within `max_delay`, after those that were added before.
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
  bool was_busy_ = false;  // in the second before counted_since_
};

}  // namespace conclave::front
