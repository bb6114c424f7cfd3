#include "conclave/replica/membership/cluster_level.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "conclave/api/server_name.h"

#include "tests/support/simulated/memory_storage.h"
#include "tests/support/simulated/simulated_disk.h"
#include "tests/support/simulated/simulated_member.h"

namespace conclave::replica {
namespace {

class LoneLevelTest : public testing::Test {
 protected:
  void start(Level level) {
    test::SimulatedMember::Setup setup;
    setup.adjust = [level](Options& options) { options.level = level; };
    member_ = std::move(test::SimulatedMember::start(disk_, storage_, setup)).value();
    ASSERT_TRUE(member_->put("k", "v")->acknowledged());
    ASSERT_TRUE(member_->advance(std::chrono::seconds(1)));
  }
  void expect_versions(std::uint32_t version) {
    MembershipRecord record;
    ASSERT_TRUE(record.ParseFromString(storage_.get(mvcc::Table::meta, "members")->value_or("")));
    EXPECT_EQ(record.version(), version);
    EXPECT_EQ(member_->state().snapshot_state(1).head.version(), version);
  }

  test::SimulatedDisk disk_;
  test::MemoryStorage storage_;
  std::unique_ptr<test::SimulatedMember> member_;
};

TEST_F(LoneLevelTest, ANewMemberHasItsLevelAtOnce) {
  start(kOwnLevel);
  expect_versions(kOwnLevel);
  const auto status = member_->call<etcdserverpb::StatusRequest, etcdserverpb::StatusResponse>({});
  const api::StatusLevels levels = api::levels_of(status->response);
  EXPECT_EQ(levels.cluster, kOwnLevel);
  EXPECT_THAT(levels.members, testing::ElementsAre(testing::Pair(7, kOwnLevel)));
}

TEST_F(LoneLevelTest, DataOfTheFirstLevelRiseAtTheNextStart) {
  start(kFirstLevel);
  expect_versions(1);
  member_.reset();
  start(kOwnLevel);
  expect_versions(kOwnLevel);
}

TEST(LevelOfMembership, NeverFalls) {
  Membership membership;
  membership.raise_level(kAccountsLevel);
  membership.raise_level(kFirstLevel);
  membership.take_over(Membership());
  EXPECT_EQ(membership.level(), kAccountsLevel);
  Membership stored;
  ASSERT_TRUE(stored.restore(membership.take_write().value_or("")));
  EXPECT_EQ(stored.level(), kAccountsLevel);
}

TEST(LevelOfMembership, AHigherOneThanThisBuildsIsRefused) {
  Membership later;
  later.raise_level(kOwnLevel + 1);
  EXPECT_EQ(Membership().restore(later.encode()).error().code, Errc::refused);
  const test::MemoryStorage storage;
  StateMachine state(storage);
  EXPECT_FALSE(
      state.apply({.term = 1, .index = 1, .payload = {}}, level_proposal(kOwnLevel + 1), nullptr));
}

}  // namespace
}  // namespace conclave::replica
