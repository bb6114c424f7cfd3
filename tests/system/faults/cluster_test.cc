// Members that are killed and paused while many callers use all of them.

#include <algorithm>
#include <chrono>
#include <string>
#include <thread>

#include <gtest/gtest.h>

#include "tests/system/faults/cluster_rounds.h"

namespace conclave::test {
namespace {

using namespace std::chrono_literals;

constexpr ConclaveCluster::Timers kDefault{100, 1000};
constexpr ConclaveCluster::Timers kQuick{20, 150};

class ClusterTimers : public ::testing::TestWithParam<ConclaveCluster::Timers> {};
INSTANTIATE_TEST_SUITE_P(Faults, ClusterTimers, ::testing::Values(kDefault, kQuick),
                         [](const auto& info) {
                           return "Election" + std::to_string(info.param.election_ms) + "ms";
                         });

// The promised times at the default timers, in election timeouts. A killed leader is noticed within
// milliseconds, and the worst case is to be below 1 s. The limit here is twice that, because on a
// machine that runs other tests, each of the ten steps between three processes may wait 100 ms for
// a processor.
constexpr double kKilledMedian = 0.5;
constexpr double kKilledWorst = 2;

bool is_default(ConclaveCluster::Timers timers) {
  return timers.election_ms == kDefault.election_ms;
}

TEST_P(ClusterTimers, TheLeaderIsKilled) {
  ConclaveCluster cluster(3, GetParam());
  ASSERT_TRUE(cluster.wait_until_ready());
  Load load({.endpoints = cluster.endpoints()});
  ASSERT_TRUE(load.accepted_after(steady_now_ns(), 10s));
  Times times;
  for (int i = 0; i < rounds(3, 20); ++i) {
    const std::size_t leader = cluster.wait_for_leader();
    const std::int64_t begin = steady_now_ns();
    cluster.kill(leader);
    const std::int64_t served = expect_served_by_all_but(cluster, leader);
    const auto accepted = load.accepted_after(begin, 30s);
    ASSERT_TRUE(accepted) << load.summary();
    times.all_ms.push_back(static_cast<double>(std::min(served, *accepted) - begin) / 1e6);
    // The others must notice the end of the process instead of waiting for the timeout.
    if (times.all_ms.back() >= 300) {
      std::printf("%.0f ms:\n%s", times.all_ms.back(), cluster.recent_output().c_str());
    }
    cluster.start(leader);
    ASSERT_TRUE(cluster.wait_until_ready()) << cluster.log(leader);
  }
  load.stop();
  times.print("leader killed, " + text_of(GetParam()), GetParam().election_ms);
  std::printf("%s\n", load.summary().c_str());
  EXPECT_EQ(load.violations(cluster.client()), "");
  EXPECT_TRUE(cluster.wait_until_equal());
  EXPECT_LT(times.median_ms(), 5000 + 5 * GetParam().election_ms);
  if (is_default(GetParam())) {
    times.expect_within(kKilledMedian, kKilledWorst, GetParam().election_ms);
  }
}

TEST_P(ClusterTimers, TheLeaderIsStopped) {
  ConclaveCluster cluster(3, GetParam());
  ASSERT_TRUE(cluster.wait_until_ready());
  Load load({.endpoints = cluster.endpoints(), .timeout = 2s});
  ASSERT_TRUE(load.accepted_after(steady_now_ns(), 10s));
  Times times;
  for (int i = 0; i < rounds(2, 20); ++i) {
    const std::size_t leader = cluster.wait_for_leader();
    const std::int64_t begin = steady_now_ns();
    cluster.pause(leader);
    const std::int64_t served = expect_served_by_all_but(cluster, leader);
    const auto accepted = load.accepted_after(begin, 30s);
    cluster.resume(leader);
    ASSERT_TRUE(accepted) << load.summary();
    times.all_ms.push_back(static_cast<double>(std::min(served, *accepted) - begin) / 1e6);
    ASSERT_TRUE(cluster.wait_until_ready()) << cluster.log(leader);
  }
  load.stop();
  times.print("leader stopped, " + text_of(GetParam()), GetParam().election_ms);
  std::printf("%s\n", load.summary().c_str());
  EXPECT_EQ(load.violations(cluster.client()), "");
  EXPECT_TRUE(cluster.wait_until_equal());
  if (is_default(GetParam())) {
    times.expect_within(kSilentMedian, kSilentWorst, GetParam().election_ms);
  }
}

TEST(ClusterFaults, FiveMembersServeWithoutTwo) {
  ConclaveCluster cluster(5, {50, 500});
  ASSERT_TRUE(cluster.wait_until_ready());
  Load load({.endpoints = cluster.endpoints(), .callers = 5, .timeout = 10s});
  const std::size_t first = cluster.wait_for_leader();
  const auto nth = [&](std::size_t n) { return (first + n) % cluster.size(); };
  cluster.kill(nth(0));
  cluster.kill(nth(1));
  ASSERT_TRUE(load.accepted_after(steady_now_ns(), 20s)) << load.summary();

  cluster.kill(nth(2));
  Client survivors = *Client::connect({.endpoints = {cluster.endpoint(nth(3))}});
  const auto begin = std::chrono::steady_clock::now();
  const auto put = survivors.put("minority", "x", {.timeout = 4s});
  const auto got = survivors.get("minority", {.timeout = 4s});
  const auto taken = std::chrono::steady_clock::now() - begin;
  EXPECT_FALSE(put);
  EXPECT_FALSE(got);
  EXPECT_LT(taken, 10s);
  EXPECT_TRUE(cluster.read(nth(3), /*serializable=*/true, 2s));

  cluster.start(nth(1));
  EXPECT_TRUE(load.accepted_after(steady_now_ns(), 20s)) << load.summary();
  cluster.start(nth(0));
  cluster.start(nth(2));
  EXPECT_TRUE(cluster.wait_until_ready());
  load.stop();
  EXPECT_EQ(load.violations(cluster.client()), "");
  EXPECT_TRUE(cluster.wait_until_equal());
}

TEST(ClusterFaults, MembersRestartInTurn) {
  ConclaveCluster cluster(3);
  ASSERT_TRUE(cluster.wait_until_ready());
  Load load({.endpoints = cluster.endpoints(), .timeout = 15s});
  for (int round = 0; round < rounds(1, 5); ++round) {
    for (std::size_t i = 0; i < cluster.size(); ++i) {
      ASSERT_TRUE(load.accepted_after(steady_now_ns(), 20s)) << load.summary();
      EXPECT_EQ(cluster.terminate(i), 0) << cluster.log(i);
      ASSERT_TRUE(load.accepted_after(steady_now_ns(), 20s)) << load.summary();
      cluster.start(i);
      ASSERT_TRUE(cluster.wait_until_ready()) << cluster.log(i);
    }
  }
  load.stop();
  EXPECT_EQ(load.count(Errc::unknown_outcome), 0U) << load.summary();
  EXPECT_EQ(load.violations(cluster.client()), "");
  EXPECT_TRUE(cluster.wait_until_equal());
}

// A lease lives as long as it is renewed, whichever member leads, and ends soon after the last
// renewal.
TEST(ClusterFaults, LeasesOutliveTheirLeaders) {
  constexpr auto kTtl = 5s;
  ConclaveCluster cluster(3);
  ASSERT_TRUE(cluster.wait_until_ready());
  Client client = *Client::connect({.endpoints = cluster.endpoints()});
  const auto kept = client.grant(kTtl);
  ASSERT_TRUE(kept) << kept.error().message;
  ASSERT_TRUE(client.put(Put{.key = "kept", .value = "x", .lease = kept->id}));
  std::jthread keeper([&](const std::stop_token& stop) {
    while (!stop.stop_requested()) {
      const auto renewed = client.renew(kept->id, {.timeout = 4s});
      EXPECT_TRUE(renewed || renewed.error().code != Errc::not_found);
      for (int i = 0; i < 15 && !stop.stop_requested(); ++i) std::this_thread::sleep_for(100ms);
    }
  });
  Load load({.endpoints = cluster.endpoints(), .callers = 3});
  for (int i = 0; i < rounds(2, 10); ++i) {
    const std::int64_t asked = steady_now_ns();
    const auto left_alone = client.grant(kTtl);
    ASSERT_TRUE(left_alone) << left_alone.error().message;
    const std::int64_t granted = steady_now_ns();
    ASSERT_TRUE(client.put(Put{.key = "left", .value = "x", .lease = left_alone->id}));
    const std::size_t leader = cluster.wait_for_leader();
    const std::int64_t begin = steady_now_ns();
    cluster.kill(leader);
    const auto accepted = load.accepted_after(begin, 20s);
    ASSERT_TRUE(accepted) << load.summary();
    cluster.start(leader);
    std::int64_t gone = 0;
    ASSERT_TRUE(wait_until([&] {
      const auto got = client.get("left", {.timeout = 2s});
      if (got && got->kvs.empty()) gone = steady_now_ns();
      return gone != 0;
    }));
    const double lived_ms = static_cast<double>(gone - granted) / 1e6;
    const double leaderless_ms = static_cast<double>(*accepted - begin) / 1e6;
    std::printf("a lease of 5 s lived %.0f ms, of these %.0f without a leader\n", lived_ms,
                leaderless_ms);
    EXPECT_GE(static_cast<double>(gone - asked) / 1e6, 4900);
    EXPECT_LE(lived_ms, 5000 + leaderless_ms + 1000);
    ASSERT_TRUE(cluster.wait_until_ready());
    const auto got = client.get("kept");
    ASSERT_TRUE(got) << got.error().message;
    EXPECT_EQ(got->count, 1);
  }
}

}  // namespace
}  // namespace conclave::test
