#include "conclave/base/timeout.h"

#include <atomic>
#include <chrono>
#include <functional>

#include <gtest/gtest.h>

namespace conclave {
namespace {

Duration length_of_timeout(Timeout timeout) {
  return timeout.length();
}

TEST(Timeout, TakesWhateverConvertsToADuration) {
  using std::chrono::milliseconds;
  const std::atomic<milliseconds> setting{milliseconds(7)};
  EXPECT_EQ(length_of_timeout(setting), milliseconds(7));
  const Duration exact(5);
  EXPECT_EQ(length_of_timeout(std::cref(exact)), exact);
  struct Setting {
    // NOLINTNEXTLINE: a conversion that is implicit and not const is the point
    operator std::chrono::milliseconds() { return length; }
    std::chrono::milliseconds length{7};
  } plain;
  EXPECT_EQ(length_of_timeout(plain), plain.length);
  EXPECT_EQ(length_of_timeout(Setting()), plain.length);
  EXPECT_EQ(length_of_timeout(std::chrono::hours::max()), Timeout::kLongest);
  EXPECT_EQ(length_of_timeout({}), Duration::zero());
}

TEST(Instant, ATimeOfAnotherClockKeepsItsDistanceFromNow) {
  using std::chrono::hours;
  using std::chrono::steady_clock;
  const auto hours_until = [](Instant time) {
    return std::chrono::round<hours>(time - BootClock::now());
  };
  EXPECT_EQ(hours_until(steady_clock::now() + hours(3)), hours(3));
  EXPECT_EQ(hours_until(std::chrono::system_clock::now() - hours(3)), hours(-3));
  EXPECT_GT(hours_until(steady_clock::time_point::max()), std::chrono::years(49));
  EXPECT_LT(hours_until(steady_clock::time_point::min()), -std::chrono::years(49));
  EXPECT_GT(hours_until(std::chrono::sys_days::max()), std::chrono::years(49));
}

}  // namespace
}  // namespace conclave
