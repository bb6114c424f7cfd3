// A cluster whose members are upgraded one by one, and members that lose parts of their data.
#include <gtest/gtest.h>

#include "tests/sim/cluster/stage.h"

namespace conclave::sim {
namespace {

using namespace std::chrono_literals;

class Upgrade : public testing::Test {
 protected:
  static Plan plan() {
    Plan plan;
    plan.first_level = kFirstLevel;
    return plan;
  }
  void TearDown() override { EXPECT_EQ(stage_.violations(), ""); }

  SimNode& node(raft::NodeId id) { return *stage_.cluster().find(id); }
  void restart(raft::NodeId id, Level level) {
    node(id).kill();
    node(id).set_level(level);
    node(id).start();
    stage_.run_for(5s);
  }
  Level level() { return stage_.cluster().ledger().witness().membership().level(); }

  Stage stage_{1, plan()};
};

TEST_F(Upgrade, TheLevelUpgradesWithTheLastMember) {
  restart(1, kOwnLevel);
  restart(2, kOwnLevel);
  EXPECT_EQ(level(), kFirstLevel);
  restart(3, kOwnLevel);
  EXPECT_EQ(level(), kOwnLevel);
  EXPECT_TRUE(stage_.settles());
}

TEST_F(Upgrade, AMemberThatIsAwayMayComeBackWithItsFormerProgram) {
  restart(1, kOwnLevel);
  restart(2, kOwnLevel);
  node(2).kill();
  restart(3, kOwnLevel);
  EXPECT_EQ(level(), kFirstLevel);
  restart(2, kFirstLevel);
  EXPECT_GT(stage_.put(node(2), "k", "v"), 0);
  EXPECT_EQ(level(), kFirstLevel);
}

TEST_F(Upgrade, AMemberBelowTheLevelIsNotHeard) {
  for (const raft::NodeId id : {1U, 2U, 3U}) restart(id, kOwnLevel);
  ASSERT_EQ(level(), kOwnLevel);
  restart(3, kFirstLevel);
  EXPECT_EQ(stage_.put(node(3), "k", "old"), 0);
  EXPECT_GT(stage_.put(node(1), "k", "new"), 0);
  EXPECT_EQ(level(), kOwnLevel);
}

// The only other member that has a write is down, while one that lacks it is up.
TEST(LostParts, AMemberWithoutItsLogElectsNobodyWhoLacksAWrite) {
  for (const bool loses_store : {false, true}) {
    Stage stage(1);
    ASSERT_TRUE(stage.settles());
    SimNode& leader = stage.leader();
    SimNode& loser = stage.follower(0);
    SimNode& stale = stage.follower(1);
    stale.kill();
    ASSERT_GT(stage.put(leader, "k", "acknowledged"), 0);
    leader.kill();
    loser.kill();
    loser.lose_parts({.log = true, .store = loses_store});
    loser.start();
    stale.start();
    EXPECT_FALSE(stage.run_until([&] { return stage.ready_leader() != nullptr; }, 10s));
    leader.start();
    EXPECT_TRUE(stage.run_until([&] { return !loser.is_damaged(); }));
    EXPECT_TRUE(stage.settles());
    EXPECT_EQ(stage.violations(), "");
  }
}

}  // namespace
}  // namespace conclave::sim
