#pragma once

#include <chrono>
#include <cstddef>
#include <optional>
#include <set>
#include <string>

#include "conclave/base/clock.h"

namespace conclave::cli {

// Estimates the wait in a queue from how fast it has moved while it was observed.
class QueuePace {
 public:
  // `waiting` has a unique, stable name for each waiter that is in the queue at `now`.
  void observe(Instant now, std::set<std::string> waiting);
  // Estimates the last waiter's wait. Returns nullopt if the queue is empty or has not moved.
  std::optional<std::chrono::milliseconds> last_wait() const;

 private:
  Instant observed_at_{};
  std::set<std::string> waiting_;
  // How long the queue was not empty, and how many left it in that time. Both are halved when busy_
  // exceeds 10 minutes, so that older observations count less.
  Duration busy_{0};
  double left_ = 0;
};

}  // namespace conclave::cli
