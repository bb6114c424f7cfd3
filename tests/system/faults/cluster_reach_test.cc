// Members that move, and members that only some of the others can dial.

#include <chrono>
#include <string>

#include <gtest/gtest.h>

#include "tests/support/peer_network.h"
#include "tests/system/faults/cluster_rounds.h"

namespace conclave::test {
namespace {

using namespace std::chrono_literals;
using Wire = PeerNetwork::Wire;

constexpr ConclaveCluster::Timers kTimers{100, 1000};

std::uint64_t term_of(ConclaveCluster& cluster, std::size_t member) {
  const auto told = cluster.status(member);
  EXPECT_TRUE(told) << told.error().message;
  return told ? told->raftterm() : 0;
}

TEST(ClusterReach, AMemberThatWasAwayFindsALeaderThatMoved) {
  ConclaveCluster cluster(3, kTimers);
  ASSERT_TRUE(cluster.wait_until_ready());
  constexpr std::size_t kAway = 0;
  constexpr std::size_t kMoved = 1;
  cluster.kill(kAway);
  ASSERT_TRUE(cluster.wait_until_ready());
  const Result<void> moved = cluster.move(kMoved);
  ASSERT_TRUE(moved) << moved.error().message;
  EXPECT_EQ(cluster.terminate(kMoved), 0);
  cluster.start(kMoved);
  ASSERT_TRUE(cluster.wait_until_ready()) << cluster.recent_output();
  ASSERT_TRUE(cluster.make_leader(kMoved)) << cluster.recent_output();
  cluster.start(kAway);
  EXPECT_TRUE(cluster.wait_until_ready()) << cluster.recent_output();
  EXPECT_EQ(cluster.wait_for_leader(), kMoved);
  EXPECT_TRUE(cluster.wait_until_equal());
}

TEST(ClusterReach, AMemberThatWasAwayFindsALeaderThatWasAdded) {
  ConclaveCluster cluster(3, kTimers, nullptr, ConclaveCluster::Start::later);
  cluster.add_flags({"--strict-reconfig-check=false"});
  for (std::size_t i = 0; i < 3; ++i) cluster.start(i);
  ASSERT_TRUE(cluster.wait_until_ready());
  constexpr std::size_t kAway = 0;
  cluster.kill(kAway);
  ASSERT_TRUE(cluster.wait_until_ready());
  const Result<std::size_t> added = cluster.add(/*learner=*/false);
  ASSERT_TRUE(added) << added.error().message;
  ASSERT_TRUE(cluster.wait_until_ready()) << cluster.recent_output();
  ASSERT_TRUE(cluster.make_leader(*added)) << cluster.recent_output();
  cluster.start(kAway);
  EXPECT_TRUE(cluster.wait_until_ready()) << cluster.recent_output();
  EXPECT_EQ(cluster.wait_for_leader(), *added);
  EXPECT_TRUE(cluster.wait_until_equal());
}

// The documented way to move a member: first tell the cluster, then restart the member.
TEST(ClusterReach, AMemberThatIsToMoveTakesPartUntilItDoes) {
  ConclaveCluster cluster(3, kTimers);
  ASSERT_TRUE(cluster.wait_until_ready());
  Load load({.endpoints = cluster.endpoints(), .timeout = 3s});
  for (int i = 0; i < rounds(2, 10); ++i) {
    // Alternately move the leader and a follower.
    const std::size_t leader = cluster.wait_for_leader();
    const std::size_t moving = (leader + static_cast<std::size_t>(i % 2)) % 3;
    const std::uint64_t term = term_of(cluster, leader);
    const Result<void> moved = cluster.move(moving);
    ASSERT_TRUE(moved) << moved.error().message;
    // Without the third member, the moving one is needed for a majority, so it must be reachable.
    const std::size_t third = 3 - leader - (moving == leader ? (leader + 1) % 3 : moving);
    cluster.kill(third);
    const auto accepted = load.accepted_after(steady_now_ns(), 10s);
    EXPECT_TRUE(accepted) << load.summary();
    EXPECT_EQ(term_of(cluster, leader), term) << "the move has brought an election about";
    cluster.start(third);
    ASSERT_TRUE(cluster.wait_until_ready()) << cluster.recent_output();
    EXPECT_EQ(cluster.terminate(moving), 0);
    cluster.start(moving);
    ASSERT_TRUE(cluster.wait_until_ready()) << cluster.recent_output();
  }
  load.stop();
  EXPECT_EQ(load.violations(cluster.client()), "");
  EXPECT_TRUE(cluster.wait_until_equal());
}

TEST(ClusterReach, AMemberThatNobodyCanDialTakesPart) {
  PeerNetwork network;
  ConclaveCluster cluster(3, kTimers, &network, ConclaveCluster::Start::later);
  constexpr std::size_t kHidden = 1;
  network.refuse(kHidden);
  for (std::size_t i = 0; i < 3; ++i) cluster.start(i);
  ASSERT_TRUE(cluster.wait_until_ready()) << cluster.recent_output();
  Load load({.endpoints = cluster.endpoints(), .timeout = 3s});
  ASSERT_TRUE(load.accepted_after(steady_now_ns(), 10s));
  ASSERT_TRUE(cluster.make_leader(kHidden)) << cluster.recent_output();
  EXPECT_TRUE(cluster.wait_until_ready()) << cluster.recent_output();
  ASSERT_TRUE(cluster.make_leader(2)) << cluster.recent_output();
  cluster.kill(0);
  ASSERT_TRUE(load.accepted_after(steady_now_ns(), 10s)) << load.summary();
  cluster.start(0);
  EXPECT_TRUE(cluster.wait_until_ready()) << cluster.recent_output();
  load.stop();
  EXPECT_EQ(load.violations(cluster.client()), "");
  EXPECT_TRUE(cluster.wait_until_equal());
}

TEST(ClusterReach, AMemberThatNobodyCanDialGetsItsSnapshot) {
  PeerNetwork network;
  ConclaveCluster cluster(3, kTimers, &network);
  ASSERT_TRUE(cluster.wait_until_ready());
  constexpr int kWrites = 2000;
  ASSERT_EQ(write_many(cluster.endpoints(), kWrites), kWrites);
  const std::size_t leader = cluster.wait_for_leader();
  const std::size_t hidden = (leader + 1) % 3;
  const auto told = cluster.status(hidden);
  ASSERT_TRUE(told) << told.error().message;
  cluster.kill(hidden);
  cluster.wipe(hidden);
  const Result<void> removed = cluster.remove(told->header().member_id());
  ASSERT_TRUE(removed) << removed.error().message;
  const Result<void> entered = cluster.enter(hidden, /*learner=*/false);
  ASSERT_TRUE(entered) << entered.error().message;
  network.refuse(hidden);
  cluster.start(hidden);
  EXPECT_TRUE(cluster.wait_until_ready()) << cluster.recent_output();
  EXPECT_TRUE(cluster.says(hidden, "snapshot of another member")) << cluster.log(hidden);
  EXPECT_TRUE(cluster.wait_until_equal());
}

// In each pair of members, one can dial the other, and that is enough.
TEST(ClusterReach, OneWayWiresAreEnough) {
  for (const Wire wire : {Wire::broken, Wire::stalled}) {
    PeerNetwork network;
    ConclaveCluster cluster(3, kTimers, &network);
    ASSERT_TRUE(cluster.wait_until_ready());
    Load load({.endpoints = cluster.endpoints(), .timeout = 3s});
    for (int i = 0; i < rounds(2, 20); ++i) {
      const std::size_t leader = cluster.wait_for_leader();
      for (std::size_t other = 0; other < 3; ++other) {
        if (other == leader) continue;
        if (i % 2 == 0) network.set(leader, other, wire);
        if (i % 2 == 1) network.set(other, leader, wire);
      }
      EXPECT_TRUE(cluster.wait_until_ready()) << cluster.recent_output();
      EXPECT_TRUE(load.accepted_after(steady_now_ns(), 10s)) << load.summary();
      network.heal();
    }
    load.stop();
    EXPECT_EQ(load.violations(cluster.client()), "");
    EXPECT_TRUE(cluster.wait_until_equal());
  }
}

}  // namespace
}  // namespace conclave::test
