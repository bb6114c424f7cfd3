#include "conclave/replica/leases/cluster_clock.h"

#include <gtest/gtest.h>

namespace conclave::replica {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr Instant kClockStart{std::chrono::hours(5)};

TEST(ClusterClock, StandsStillWhileNobodyLeads) {
  ClusterClock clock(seconds(1));
  clock.observe(5000);
  clock.advance(kClockStart);
  clock.advance(kClockStart + seconds(9));
  EXPECT_EQ(clock.now_ms(), 5000);
}

TEST(ClusterClock, GoesOnFromTheLastStampByTheTimeLed) {
  ClusterClock clock(seconds(1));
  clock.start_leading(5000, kClockStart);
  clock.advance(kClockStart + milliseconds(250));
  clock.advance(kClockStart + milliseconds(500));
  EXPECT_EQ(clock.now_ms(), 5500);
  clock.stop_leading();
  clock.advance(kClockStart + seconds(60));
  EXPECT_EQ(clock.now_ms(), 5500);
}

TEST(ClusterClock, CountsNoMoreOfAStallThanItsLimit) {
  ClusterClock clock(seconds(1));
  clock.start_leading(0, kClockStart);
  clock.advance(kClockStart + seconds(30));
  EXPECT_EQ(clock.now_ms(), 1000);
}

TEST(ClusterClock, NeverRunsBackwards) {
  ClusterClock clock(seconds(1));
  clock.observe(5000);
  clock.observe(4000);
  clock.start_leading(5000, kClockStart);
  clock.advance(kClockStart - seconds(1));
  EXPECT_EQ(clock.now_ms(), 5000);
}

// Meanwhile another member led, and continued from an older timestamp. A lease that it renewed must
// not lose the difference.
TEST(ClusterClock, ForgetsTimeThatWasNeverLogged) {
  ClusterClock clock(seconds(1));
  clock.start_leading(0, kClockStart);
  for (int tick = 1; tick <= 40; ++tick) clock.advance(kClockStart + tick * milliseconds(100));
  clock.stop_leading();
  clock.observe(1000);
  clock.start_leading(1000, kClockStart + seconds(5));
  EXPECT_EQ(clock.now_ms(), 1000);
}

}  // namespace
}  // namespace conclave::replica
