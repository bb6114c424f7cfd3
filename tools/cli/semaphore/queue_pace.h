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
  // `waiting`: those who are in the queue at `now`, by unique names that do not change.
  void observe(Instant now, std::set<std::string> waiting);
  // Estimates how long the last one in the queue will wait. nullopt: the queue is empty, or nobody
  // has left it yet.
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
