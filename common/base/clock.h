#pragma once

#include <algorithm>
#include <chrono>
#include <concepts>
#include <cstdint>

namespace conclave {

// Linux's CLOCK_BOOTTIME as a std::chrono clock: it never jumps with the wall clock and, other than
// std::chrono::steady_clock, goes on while the machine is suspended, so that a lease's validity
// does not outlive a closed laptop lid.
//
// Only drivers call now(). Code that makes decisions is given an Instant as an argument.
struct BootClock {
  using duration = std::chrono::nanoseconds;
  using rep = duration::rep;
  using period = duration::period;
  using time_point = std::chrono::time_point<BootClock>;
  static constexpr bool is_steady = true;

  static time_point now() noexcept;
};

using Instant = BootClock::time_point;
using Duration = BootClock::duration;

}  // namespace conclave

// Instant is the standard's time_point with one more constructor, so that every deadline also
// accepts a time of another clock, such as steady_clock::now() + 5s.
template <>
class std::chrono::time_point<conclave::BootClock, conclave::Duration> {
 public:
  using clock = conclave::BootClock;
  using duration = clock::duration;
  using rep = clock::rep;
  using period = clock::period;

  constexpr time_point() = default;
  constexpr explicit time_point(const duration& since_epoch) : since_epoch_(since_epoch) {}
  template <std::convertible_to<duration> Length>
  constexpr time_point(const time_point<clock, Length>& time)  // NOLINT: implicit on purpose
      : since_epoch_(time.time_since_epoch()) {}
  // Reads both clocks once. The time left is cut to 50 years, so that max() does not overflow.
  template <class Other, class Length>
  requires(!std::same_as<Other, clock>)
      time_point(const time_point<Other, Length>& time) {  // NOLINT: implicit on purpose
    using Unbounded = std::chrono::duration<long double, period>;
    const Unbounded most = std::chrono::years(50);
    const Unbounded left = Unbounded(time.time_since_epoch()) - Other::now().time_since_epoch();
    *this = clock::now() + std::chrono::ceil<duration>(std::clamp(left, -most, most));
  }

  constexpr duration time_since_epoch() const { return since_epoch_; }
  constexpr time_point& operator+=(const duration& length) { return *this = *this + length; }
  constexpr time_point& operator-=(const duration& length) { return *this = *this - length; }
  constexpr time_point& operator++() { return *this += duration(1); }
  constexpr time_point& operator--() { return *this -= duration(1); }
  constexpr time_point operator++(int) { return ++*this - duration(1); }
  constexpr time_point operator--(int) { return --*this + duration(1); }
  static constexpr time_point min() noexcept { return time_point(duration::min()); }
  static constexpr time_point max() noexcept { return time_point(duration::max()); }

 private:
  duration since_epoch_{};
};
