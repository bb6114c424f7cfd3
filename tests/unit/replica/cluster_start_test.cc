#include "conclave/replica/membership/cluster_start.h"

#include <gtest/gtest.h>

#include "conclave/replica/writes/proposal.h"
#include "conclave/replica/writes/state_machine.h"

#include "tests/support/simulated/memory_storage.h"

namespace conclave::replica {
namespace {

Member member(std::uint64_t id) {
  return {id, "n" + std::to_string(id), {"http://n" + std::to_string(id)}, {}, false, 100 + id};
}

raft::Entry put(raft::Index index, const std::string& key) {
  Proposal proposal;
  proposal.set_version(kProposalVersion);
  proposal.mutable_put()->set_key(key);
  return {.term = 4, .index = index, .payload = proposal.SerializeAsString()};
}

raft::Entry add_member(raft::Index index, std::uint64_t id) {
  Proposal proposal;
  proposal.mutable_member_change()->mutable_member()->set_id(id);
  raft::ConfigChange change;
  change.steps = {{raft::ConfigStepKind::add_voter, id}};
  change.context = proposal.SerializeAsString();
  return {4, index, raft::EntryKind::config_change, raft::encode(change)};
}

// A member of three. Its store has index 1, and its log has more.
class ClusterStartTest : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(storage_.commit(**rebuild_store(storage_, founders_, {}, 0)));
  }
  StateMachine stored() const {
    StateMachine state(storage_);
    EXPECT_TRUE(state.load());
    return state;
  }
  void force(std::uint64_t id) {
    log_.push_back(
        force_new_cluster_entry({log_.back().term, log_.back().index}, member(id), 1000));
    const auto alone = apply_force_new_cluster(storage_, log_);
    ASSERT_TRUE(alone) << alone.error().message;
    ASSERT_TRUE(storage_.commit(**alone));
  }

  test::MemoryStorage storage_;
  const std::vector<Member> founders_ = {member(1), member(2), member(3)};
  std::vector<raft::Entry> log_ = {
      {.term = 4, .index = 2, .payload = {}}, put(3, "a"), add_member(4, 9), put(5, "b")};
};

TEST_F(ClusterStartTest, TheFirstMembersAreInTheStore) {
  EXPECT_EQ(StateMachine::stored_membership(storage_)->all().size(), 3U);
  EXPECT_EQ(*StateMachine::stored_index(storage_), 1U);
}

TEST_F(ClusterStartTest, AMemberThatGoesOnAloneKeepsItsWholeLog) {
  EXPECT_EQ(*apply_force_new_cluster(storage_, log_), nullptr);
  force(2);
  EXPECT_EQ(*apply_force_new_cluster(storage_, log_), nullptr) << "it is carried out once";
  const StateMachine state = stored();
  EXPECT_EQ(state.applied_index(), 6U);
  EXPECT_EQ(state.applied_term(), 5U);
  EXPECT_EQ(state.store().current_revision(), 1003);
  EXPECT_EQ(state.store().compact_revision(), 1003) << "a lost member may have had revision 4";
  EXPECT_EQ(state.store().key_count(), 2U);
  const Membership& members = state.membership();
  EXPECT_EQ(members.all(), std::vector{member(2)});
  EXPECT_EQ(members.config().voters, std::set<raft::NodeId>{2});
  EXPECT_TRUE(members.removed(1) && members.removed(3) && members.removed(9))
      << "they are not to be heard any more";
  EXPECT_FALSE(members.removed(2));
}

TEST_F(ClusterStartTest, ARemovedMemberThatGoesOnAloneIsAMemberAgain) {
  force(2);
  force(3);
  const StateMachine state = stored();
  const Membership& members = state.membership();
  EXPECT_EQ(members.all(), std::vector{member(3)});
  EXPECT_TRUE(members.removed(2));
  EXPECT_FALSE(members.removed(3));
}

TEST_F(ClusterStartTest, AStoreThatIsMadeFromTheLogIsAloneAsWell) {
  force(2);
  log_.push_back(put(7, "not committed"));
  test::MemoryStorage anew;
  ASSERT_TRUE(anew.commit(**rebuild_store(anew, founders_, log_, 6)));
  StateMachine state(anew);
  ASSERT_TRUE(state.load());
  EXPECT_EQ(state.applied_index(), 6U);
  EXPECT_EQ(state.store().current_revision(), 1003);
  EXPECT_EQ(state.membership().encode(), stored().membership().encode());
}

TEST_F(ClusterStartTest, ALogWithAGapIsRefusedAndNothingChanged) {
  log_.push_back(force_new_cluster_entry({4, 5}, member(1), 1000));
  const auto alone = apply_force_new_cluster(storage_, std::span(log_).subspan(1));
  ASSERT_FALSE(alone);
  EXPECT_EQ(alone.error().code, Errc::corrupt);
  EXPECT_EQ(StateMachine::stored_membership(storage_)->all().size(), 3U);
}

}  // namespace
}  // namespace conclave::replica
