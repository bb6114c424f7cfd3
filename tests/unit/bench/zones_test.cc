#include <chrono>
#include <string>

#include <gtest/gtest.h>

#include "conclave/bench/machine.h"
#include "conclave/bench/zones/relay.h"
#include "conclave/bench/zones/slow_disk.h"

#include "tests/support/process.h"

namespace conclave::bench {
namespace {

// A loaded machine can only lengthen a delay, so these tests have no upper bounds.
TEST(Zones, TheRelayDelaysBothDirections) {
  Relay relay(std::chrono::milliseconds(2));
  EXPECT_GE(relay.measure_round_trip_us(), 2'000);
  EXPECT_EQ(relay.messages(), 200U);
}

TEST(Zones, TheSlowDiskReachesOnlyItsThreadAndItsChildren) {
  const test::TempDir folder;
  SlowDisk disk(std::chrono::milliseconds(2));
  const Result<void> ran = disk.run([&] {
    EXPECT_GE(measure_sync_us(folder.path()), 2'000);
    EXPECT_EQ(
        test::Process({"/bin/sync", "--data", folder.path() / "log"}, folder.path() / "log").wait(),
        0);
  });
  ASSERT_TRUE(ran) << ran.error().message;
  EXPECT_EQ(disk.syncs(), 101U);
  EXPECT_GT(measure_sync_us(folder.path()), 0);
  EXPECT_EQ(disk.syncs(), 101U);
}

}  // namespace
}  // namespace conclave::bench
