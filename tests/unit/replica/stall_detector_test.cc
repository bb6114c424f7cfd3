#include "conclave/replica/storage/stall_detector.h"

#include <cstdint>

#include <gtest/gtest.h>

namespace conclave::replica {
namespace {

class StallDetectorTest : public ::testing::Test {
 protected:
  // 0: no write is under way.
  Stall wait_for_write(std::uint64_t number, int ticks) {
    Stall stall;
    for (int i = 0; i < ticks; ++i) stall = detector_.tick({.log_write = number});
    return stall;
  }

  StallDetector detector_{std::chrono::milliseconds(100)};
};

TEST_F(StallDetectorTest, ABusyDiskIsNotSlow) {
  for (std::uint64_t number = 1; number < 20; ++number) wait_for_write(number, 9);
  EXPECT_FALSE(detector_.is_disk_slow());
}

TEST_F(StallDetectorTest, ASlowWriteIsRememberedForAWhile) {
  EXPECT_FALSE(wait_for_write(1, 13).any());
  wait_for_write(0, 290);
  EXPECT_TRUE(detector_.is_disk_slow());
  wait_for_write(0, 10);
  EXPECT_FALSE(detector_.is_disk_slow());
}

TEST_F(StallDetectorTest, AStallIsOverWhenItsWriteIs) {
  EXPECT_TRUE(wait_for_write(1, 60).log_hangs);
  EXPECT_FALSE(wait_for_write(0, 1).any());
  EXPECT_FALSE(detector_.is_disk_slow());
}

}  // namespace
}  // namespace conclave::replica
