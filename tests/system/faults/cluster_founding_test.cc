// The first moments of a cluster: members that are killed before they have any data, or before
// their stores have committed any.

#include <chrono>
#include <filesystem>
#include <string>
#include <thread>

#include <gtest/gtest.h>

#include "conclave/api/server_name.h"

#include "tests/system/faults/cluster_rounds.h"

namespace conclave::test {
namespace {

using namespace std::chrono_literals;

constexpr ConclaveCluster::Timers kFoundingTimers{50, 500};

// Checks that all members serve and are equal, and that none considered itself damaged or without
// its data.
void expect_unharmed(ConclaveCluster& cluster, std::size_t killed) {
  ASSERT_TRUE(cluster.wait_until_ready()) << cluster.log(killed);
  ASSERT_EQ(write_many(cluster.endpoints(), 100), 100);
  EXPECT_TRUE(cluster.wait_until_equal()) << cluster.log(killed);
  for (std::size_t i = 0; i < cluster.size(); ++i) {
    EXPECT_FALSE(cluster.says(i, "damaged")) << cluster.log(i);
    EXPECT_FALSE(cluster.says(i, "without its data")) << cluster.log(i);
    EXPECT_FALSE(cluster.says(i, "snapshot of another member")) << cluster.log(i);
  }
}

TEST(ClusterFounding, AMemberKilledAtAnyMomentOfItsFirstStartGoesOn) {
  const int count = rounds(8, 80);
  for (int i = 0; i < count; ++i) {
    ConclaveCluster cluster(3, kFoundingTimers);
    const std::size_t victim = static_cast<std::size_t>(i) % cluster.size();
    // The first files exist after a few milliseconds; the store's first commit comes 100 ms later.
    const std::chrono::milliseconds moment{i * 240 / count};
    std::this_thread::sleep_for(moment);
    cluster.kill(victim);
    cluster.start(victim);
    SCOPED_TRACE("killed after " + std::to_string(moment.count()) + " ms");
    ASSERT_NO_FATAL_FAILURE(expect_unharmed(cluster, victim));
  }
}

// The disk of a first member may have a vote or an entry before its store has committed anything.
TEST(ClusterFounding, AFounderWithoutItsFirstCommitHasItsLog) {
  ConclaveCluster cluster(3, kFoundingTimers);
  ASSERT_TRUE(cluster.wait_until_ready());
  ASSERT_EQ(write_many(cluster.endpoints(), 100), 100);
  for (std::size_t victim = 0; victim < cluster.size(); ++victim) {
    cluster.kill(victim);
    std::filesystem::remove_all(cluster.data_dir(victim) / "store");
    cluster.start(victim);
    ASSERT_NO_FATAL_FAILURE(expect_unharmed(cluster, victim));
  }
}

// All members at once: acknowledged writes are then only in their logs.
TEST(ClusterFounding, FoundersWithoutTheirFirstCommitsLoseNothing) {
  ConclaveCluster cluster(3, kFoundingTimers);
  ASSERT_TRUE(cluster.wait_until_ready());
  ASSERT_EQ(write_many(cluster.endpoints(), 100), 100);
  for (std::size_t i = 0; i < cluster.size(); ++i) cluster.kill(i);
  for (std::size_t i = 0; i < cluster.size(); ++i) {
    std::filesystem::remove_all(cluster.data_dir(i) / "store");
    cluster.start(i);
  }
  ASSERT_TRUE(cluster.wait_until_ready());
  const auto got = cluster.client().get(Get{.key = "many/", .range_end = "many0"});
  ASSERT_TRUE(got) << got.error().message;
  EXPECT_EQ(got->count, 100);
  expect_unharmed(cluster, 0);
}

// The only other member that has the write is down, while one that lacks it is up.
TEST(ClusterFounding, AFounderWithoutLogAndStoreIsNoNewOne) {
  ConclaveCluster cluster(3, kFoundingTimers);
  ASSERT_TRUE(cluster.wait_until_ready());
  cluster.kill(2);
  ASSERT_EQ(write_many({cluster.endpoint(0)}, 10), 10);
  cluster.kill(0);
  cluster.kill(1);
  for (const char* part : {"log", "store"}) std::filesystem::remove_all(cluster.data_dir(0) / part);
  cluster.start(2);
  ASSERT_TRUE(wait_until([&] { return cluster.status(2).has_value(); }));
  cluster.start(0);
  ASSERT_TRUE(wait_until([&] { return cluster.says(0, "does not vote"); })) << cluster.log(0);
  EXPECT_FALSE(cluster.read(2, /*serializable=*/false, 2s));
  cluster.start(1);
  ASSERT_TRUE(cluster.wait_until_ready()) << cluster.recent_output();
  EXPECT_TRUE(cluster.wait_until_equal());
  const auto got = cluster.client().get(Get{.key = "many/", .range_end = "many0"});
  ASSERT_TRUE(got) << got.error().message;
  EXPECT_EQ(got->count, 10);
}

TEST(ClusterFounding, AllMembersLearnEachOthersLevelAndRaiseTheClusters) {
  ConclaveCluster cluster(3, kFoundingTimers);
  for (std::size_t i = 0; i < cluster.size(); ++i) {
    EXPECT_TRUE(wait_until([&] {
      const auto status = cluster.status(i);
      const api::StatusLevels levels = status ? api::levels_of(*status) : api::StatusLevels();
      return levels.cluster == kOwnLevel && levels.members.size() == cluster.size();
    })) << cluster.log(i);
  }
}

}  // namespace
}  // namespace conclave::test
