#pragma once

#include <chrono>

#include "conclave/base/clock.h"

namespace conclave {

// A timeout. Any std::chrono::duration converts to a Timeout without overflow. A negative duration
// counts as zero. A very long duration, such as hours::max(), means no limit.
//
//   Result<Lock> lock = mutex.try_acquire_for(std::chrono::milliseconds::max());
//   if (lock) return lock->release(std::chrono::seconds(1));
class Timeout {
 public:
  // Means "no limit". Adding this value to a time point, even a few times, does not overflow.
  static constexpr Duration kLongest = std::chrono::hours(24 * 365 * 50);

  constexpr Timeout() = default;
  template <class Rep, class Period>
  constexpr Timeout(std::chrono::duration<Rep, Period> length) {  // NOLINT: implicit on purpose
    const Unbounded exact = length;
    if (exact > Unbounded(kLongest)) {
      length_ = kLongest;
    } else if (exact > Unbounded::zero()) {
      length_ = std::chrono::ceil<Duration>(length);
    }
  }

  // Returns the time left until `deadline`, measured with the clock of that time point.
  template <class Clock, class Length>
  static Timeout until(const std::chrono::time_point<Clock, Length>& deadline) {
    return Unbounded(deadline.time_since_epoch()) - Unbounded(Clock::now().time_since_epoch());
  }

  constexpr Duration length() const { return length_; }
  constexpr Instant deadline_from(Instant now) const { return now + length_; }

 private:
  using Unbounded = std::chrono::duration<long double, std::nano>;

  Duration length_{};
};

}  // namespace conclave
