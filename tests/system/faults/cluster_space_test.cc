// A member with a smaller quota than the others, and requests that come faster than the store's
// size is updated: no member may end, and all must report the same alarms.

#include <atomic>
#include <chrono>
#include <cstdint>
#include <string>
#include <thread>
#include <vector>

#include <gtest/gtest.h>

#include "tests/support/conclave_cluster.h"

namespace conclave::test {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t kValueBytes = 1'000'000;
constexpr std::uint64_t kQuotaBytes = 5'000'000;

// Only the first member has little space.
class SmallFirst final : public MemberNetwork {
 public:
  std::vector<std::string> command_prefix(std::size_t member) const override {
    if (member != 0) return {};
    return {"/usr/bin/env", "CONCLAVE_QUOTA_BACKEND_BYTES=" + std::to_string(kQuotaBytes)};
  }
};

// Only the first member takes large requests, as in the middle of a rolling change of the flag.
class GenerousFirst final : public MemberNetwork {
 public:
  std::vector<std::string> command_prefix(std::size_t member) const override {
    if (member != 0) return {};
    return {"/usr/bin/env", "CONCLAVE_MAX_REQUEST_BYTES=30000000"};
  }
};

class ClusterSpace : public ::testing::Test {
 protected:
  static std::string key(int number) { return "key" + std::to_string(number); }
  // The members whose alarms are raised.
  std::vector<std::uint64_t> alarmed(ConclaveCluster& cluster) {
    const auto told = cluster.ask<etcdserverpb::AlarmResponse>(
        cluster.size() - 1, "/etcdserverpb.Maintenance/Alarm", etcdserverpb::AlarmRequest());
    EXPECT_TRUE(told) << told.error().message;
    std::vector<std::uint64_t> members;
    for (int i = 0; told && i < told->alarms_size(); ++i) {
      members.push_back(told->alarms(i).memberid());
    }
    return members;
  }
  // Puts a key through the given member.
  static Result<PutResult> put(ConclaveCluster& cluster, std::size_t member, int number,
                               std::size_t bytes = kValueBytes) {
    Client client = *Client::connect({.endpoints = {cluster.endpoint(member)}});
    return client.put(key(number), std::string(bytes, 'x'), {.timeout = 20s});
  }

  SmallFirst small_first_;
};

TEST_F(ClusterSpace, AWriteAboveTheOthersRequestLimitReachesThem) {
  GenerousFirst generous_first;
  ConclaveCluster cluster(3, {100, 1000}, &generous_first);
  ASSERT_TRUE(cluster.wait_until_ready()) << cluster.recent_output();
  // On a busy disk, three copies take longer than a member waits with its answer.
  ASSERT_TRUE(wait_until([&] { return put(cluster, 0, 0, 20 * kValueBytes).has_value(); }, 120s))
      << cluster.recent_output();
  EXPECT_TRUE(wait_until([&] { return put(cluster, 1, 1, 1).has_value(); }));
  EXPECT_TRUE(cluster.wait_until_equal());
}

TEST_F(ClusterSpace, TheSmallestQuotaCountsWhoeverTakesTheRequest) {
  ConclaveCluster cluster(3, {100, 1000}, &small_first_);
  ASSERT_TRUE(cluster.wait_until_ready()) << cluster.recent_output();
  int keys = 0;
  while (keys < 60 && put(cluster, 1, keys)) ++keys;
  ASSERT_GE(keys, 4);
  ASSERT_LT(keys, 60) << "nobody minds";
  const auto small = cluster.status(0);
  ASSERT_TRUE(small) << cluster.recent_output();
  EXPECT_EQ(alarmed(cluster), std::vector<std::uint64_t>{small->header().member_id()});
  EXPECT_FALSE(put(cluster, 2, 100, 1));

  // Twice, because each start applies the writes that filled the store again.
  for (int round = 0; round < 2; ++round) {
    cluster.kill(0);
    cluster.start(0);
    ASSERT_TRUE(cluster.wait_until_ready()) << cluster.recent_output();
  }
  EXPECT_TRUE(cluster.wait_until_equal());

  const auto erased = cluster.client().erase(Delete{.key = "key", .range_end = "kez"});
  ASSERT_TRUE(erased);
  EXPECT_EQ(erased->deleted, keys);
  ASSERT_TRUE(cluster.client().compact(erased->revision, /*physical=*/true));
  EXPECT_TRUE(wait_until([&] { return alarmed(cluster).empty(); }));
  EXPECT_TRUE(put(cluster, 1, 0));
}

TEST_F(ClusterSpace, RequestsAtOnceFindNoMoreRoomThanThereIs) {
  ConclaveCluster cluster(1, {100, 1000}, &small_first_);
  ASSERT_TRUE(cluster.wait_until_ready()) << cluster.recent_output();
  constexpr int kRequests = 100;
  std::atomic<int> accepted{0};
  std::atomic<int> refused{0};
  std::vector<std::thread> threads;
  for (int i = 0; i < kRequests; ++i) {
    threads.emplace_back([&, i] {
      const auto done = put(cluster, 0, i);
      if (done) ++accepted;
      if (!done && done.error().message.find("database space exceeded") != std::string::npos) {
        ++refused;
      }
    });
  }
  for (std::thread& thread : threads) thread.join();
  EXPECT_GE(accepted, 3);
  EXPECT_LE(accepted, static_cast<int>(kQuotaBytes / kValueBytes));
  EXPECT_EQ(accepted + refused, kRequests);
  cluster.kill(0);
  cluster.start(0);
  ASSERT_TRUE(cluster.wait_until_ready()) << cluster.recent_output();
  const auto counted =
      cluster.client().get(Get{.key = "key", .range_end = "kez", .count_only = true});
  ASSERT_TRUE(counted);
  EXPECT_EQ(counted->count, accepted);
}

}  // namespace
}  // namespace conclave::test
