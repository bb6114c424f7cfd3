#pragma once

#include <algorithm>
#include <cstdint>

#include "conclave/base/clock.h"
#include "conclave/base/random.h"

namespace conclave {

// Exponential backoff between attempts: `first`, doubled each time up to `longest`.
class Backoff {
 public:
  constexpr Backoff(Duration first, Duration longest)
      : first_(first), longest_(longest), delay_(first) {}

  Duration next() {
    const Duration delay = delay_;
    delay_ = std::min(longest_, delay_ * 2);
    return delay;
  }
  // Half of the delay is random, so that clients do not all retry at the same moment when a server
  // comes back.
  Duration next(Random& random) {
    const auto half = static_cast<std::uint64_t>(next().count() / 2);
    return Duration(static_cast<Duration::rep>(half + random.below(half + 1)));
  }
  void reset() { delay_ = first_; }

 private:
  Duration first_;
  Duration longest_;
  Duration delay_;
};

}  // namespace conclave
