// Members under --initial-cluster-state auto that lose their volumes.
#include <algorithm>
#include <string>

#include <gtest/gtest.h>

#include "tests/sim/cluster/stage.h"

namespace conclave::sim {
namespace {

using namespace std::chrono_literals;

Plan plan_with_lost_volumes() {
  Plan plan;
  plan.faults = {Fault::lost_volume};
  return plan;
}

bool has_all_back(Stage& stage) {
  return stage.run_until([&] {
    return std::ranges::all_of(stage.cluster().nodes(), &SimNode::is_well);
  }) && stage.settles();
}

void restart_without_volume(SimNode& node) {
  node.kill();
  node.lose_volume();
  node.start();
}

TEST(LostVolume, EachMemberInTurnComesBackWithEverything) {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    Stage stage(seed, plan_with_lost_volumes());
    for (SimNode* node : stage.cluster().nodes()) {
      ASSERT_TRUE(has_all_back(stage)) << "seed " << seed;
      ASSERT_GT(stage.put(stage.leader(), "k", "before " + std::to_string(node->id())), 0);
      restart_without_volume(*node);
    }
    EXPECT_TRUE(has_all_back(stage)) << "seed " << seed;
    EXPECT_EQ(stage.violations(), "");
  }
}

// Some of these losses come while the entry with the member's incarnation is uncommitted.
TEST(LostVolume, TheFirstLeaderComesBackHoweverEarlyItLosesItsVolume) {
  for (std::uint64_t seed = 1; seed <= 40; ++seed) {
    Stage stage(seed, plan_with_lost_volumes());
    Cluster& cluster = stage.cluster();
    const auto knows_leader = [](const SimNode* node) {
      return node->is_running() && !node->leads() && node->replica()->is_ready();
    };
    const Instant end = cluster.world().now() + 30s;
    while (std::ranges::none_of(cluster.nodes(), knows_leader)) {
      ASSERT_TRUE(cluster.world().step(end));
    }
    if (!std::ranges::all_of(cluster.nodes(), &SimNode::is_well)) continue;
    restart_without_volume(*cluster.leader());
    EXPECT_TRUE(has_all_back(stage)) << "seed " << seed;
    EXPECT_EQ(stage.violations(), "");
  }
}

// The only other member that has a write is down, while one that lacks it is up.
TEST(LostVolume, TheMemberElectsNobodyWhoLacksAWrite) {
  Stage stage(1, plan_with_lost_volumes());
  ASSERT_TRUE(has_all_back(stage));
  SimNode& leader = stage.leader();
  SimNode& loser = stage.follower(0);
  SimNode& stale = stage.follower(1);
  stale.kill();
  ASSERT_GT(stage.put(leader, "k", "acknowledged"), 0);
  leader.kill();
  restart_without_volume(loser);
  stale.start();
  EXPECT_FALSE(stage.run_until([&] { return stage.ready_leader() != nullptr; }, 10s));
  leader.start();
  EXPECT_TRUE(has_all_back(stage));
  EXPECT_EQ(stage.violations(), "");
}

TEST(LostVolume, TwoEmptyMembersWaitWhetherTheThirdRunsOrNot) {
  for (const bool third_runs : {true, false}) {
    Stage stage(2, plan_with_lost_volumes());
    ASSERT_TRUE(has_all_back(stage));
    SimNode& third = stage.leader();
    SimNode& first = stage.follower(0);
    SimNode& second = stage.follower(1);
    ASSERT_GT(stage.put(third, "k", "acknowledged"), 0);
    if (!third_runs) third.kill();
    second.kill();
    restart_without_volume(first);
    restart_without_volume(second);
    EXPECT_FALSE(stage.run_until([&] { return first.is_running() || second.is_running(); }, 15s));
    third.start();
    first.bring_volume_back();
    EXPECT_TRUE(has_all_back(stage));
    EXPECT_EQ(stage.violations(), "");
  }
}

}  // namespace
}  // namespace conclave::sim
