#pragma once

#include <algorithm>
#include <chrono>

#include "conclave/front/connections/timers.h"

namespace conclave::front {

// A token bucket that refills at `per_second` and holds up to `burst` tokens.
class RateLimit {
 public:
  RateLimit(double per_second, double burst, Time now)
      : per_second_(per_second), burst_(burst), left_(burst), counted_at_(now) {}

  bool allows(Time now) {
    const double passed_s = std::chrono::duration<double>(now - counted_at_).count();
    left_ = std::min(burst_, left_ + passed_s * per_second_);
    counted_at_ = now;
    if (left_ < 1) return false;
    left_ -= 1;
    return true;
  }

 private:
  const double per_second_;
  const double burst_;
  double left_;
  Time counted_at_;
};

}  // namespace conclave::front
