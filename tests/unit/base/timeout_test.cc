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

TEST(Timeout, TakesAnyDuration) {
  EXPECT_EQ(length_of_timeout(std::chrono::milliseconds(7)), std::chrono::milliseconds(7));
  EXPECT_EQ(length_of_timeout(Duration(5)), Duration(5));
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
