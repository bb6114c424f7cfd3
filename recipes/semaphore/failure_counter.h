#pragma once

#include <algorithm>
#include <chrono>
#include <optional>
#include <vector>

#include "conclave/machine/store_timer.h"
#include "conclave/semaphore/permit_requests.h"
#include "conclave/session/turn/claim_machine.h"

namespace conclave::semaphore {

// Charges the semaphore's failure budget for each holder that failed, died or missed its deadline.
// The first waiter does this before it takes a permit. Otherwise the waiter could replace a holder
// whose failure should have frozen the semaphore.
class FailureCounter {
 public:
  explicit FailureCounter(PermitRequests& requests) : requests_(requests) {}

  void mark_overdue_holders(Reading& seen, Instant now) {
    timers_.observe(seen.timers, now);
    for (Holder& holder : seen.holders) holder.timer_running = timers_.is_running(holder.timer);
  }

  void note_outage() { timers_.note_outage(); }

  // Returns the next request needed to record new failures, or nullopt if there are none.
  std::optional<Request> count(const Reading& seen, const StoredLimit& limit, std::int64_t now_ms) {
    if (limit.limit.failure_budget == 0) return std::nullopt;
    Picture picture = seen;
    if (seen.level == Level::zone) {
      // If a holder in our zone has missed its deadline, record the failure ourselves. Normally the
      // first waiter in the global queue does this, but that queue may be empty.
      const auto overdue = [&](const Holder& holder) { return holder.is_overdue(now_ms); };
      if (std::ranges::any_of(seen.holders, overdue) && requests_.start_reading_runs_in_zone()) {
        return requests_.look(Level::zone);
      }
      std::erase_if(picture.runs,
                    [&](const Run& run) { return !holder_of_id(seen.holders, run.id); });
    }
    const std::vector<Run> failures = uncounted_failures(picture, now_ms);
    if (failures.empty()) return std::nullopt;
    return requests_.count(seen, limit, failures);
  }

  Instant next_deadline(session::Moment at, const Reading& seen, const StoredLimit& limit) const {
    if (limit.limit.failure_budget == 0) return Instant::max();
    const std::optional<std::int64_t> next_ms = next_deadline_ms(seen, at.wall_clock_ms);
    if (!next_ms) return timers_.next_end();
    const std::chrono::milliseconds left(*next_ms - at.wall_clock_ms);
    return std::min<Instant>(timers_.next_end(), at.now + left);
  }

 private:
  PermitRequests& requests_;
  machine::TimerWatch timers_{};
};

}  // namespace conclave::semaphore
