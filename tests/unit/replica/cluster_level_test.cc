#include "conclave/replica/membership/cluster_level.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "conclave/api/server_name.h"
#include "conclave/replica/membership/cluster_start.h"

#include "tests/support/simulated/memory_storage.h"
#include "tests/support/simulated/simulated_disk.h"
#include "tests/support/simulated/simulated_member.h"

namespace conclave::replica {
namespace {

Proposal role_add() {
  Proposal proposal;
  proposal.mutable_role_add()->set_name("r");
  return proposal;
}

// Member 1 of three, of which the second is linked and has this build's level.
class LevelGateTest : public testing::Test {
 protected:
  Core core_with(std::vector<raft::Entry> log = {}, std::uint64_t incarnation_of_third = 103) {
    const Membership members(std::vector<Member>{{1, "n1", {}, {}, false, 101},
                                                 {2, "n2", {}, {}, false, 102},
                                                 {3, "n3", {}, {}, true, incarnation_of_third}});
    StateMachine state(storage_);
    state.begin(members, 1, 1);
    Options options;
    options.self.id = 1;
    raft::InitialState initial;
    initial.config = members.config();
    initial.applied = initial.hard_state.commit = initial.hard_state.term = 1;
    initial.compacted = kFounding;
    initial.entries = std::move(log);
    Core core(options, std::move(initial), std::move(state), Random(1));
    core.peer_levels.greeted(2, kOwnLevel);
    return core;
  }

  test::MemoryStorage storage_;
};

TEST_F(LevelGateTest, EveryKindOfTheAccountsIsRefusedWhileAMemberHasTheFirstLevel) {
  Core core = core_with();
  core.peer_levels.greeted(3, kFirstLevel);
  const auto* kinds = Proposal::descriptor()->FindOneofByName("request");
  for (int i = 0; i < kinds->field_count(); ++i) {
    Proposal proposal;
    proposal.GetReflection()->MutableMessage(&proposal, kinds->field(i));
    const bool first_level_has_it = kinds->field(i)->number() <= Proposal::kMemberPublish;
    EXPECT_EQ(!refuse_for_level(core, proposal), first_level_has_it) << kinds->field(i)->name();
  }
  EXPECT_THAT(upgrade_advice(core),
              testing::EndsWith(": upgrade member 3 (n3), which has level 1"));
  core.peer_levels.greeted(3, kAccountsLevel);
  EXPECT_EQ(refuse_for_level(core, role_add()), std::nullopt);
}

TEST_F(LevelGateTest, AMemberThatIsAwayMayHaveAnyLevel) {
  Core core = core_with();
  EXPECT_EQ(refuse_for_level(core, role_add()), api::Refusal::upgrade_needed);
  EXPECT_THAT(upgrade_advice(core), testing::HasSubstr("start member 3 (n3)"));
  core.peer_levels.greeted(3, kOwnLevel);
  core.peer_levels.parted(3);
  EXPECT_EQ(refuse_for_level(core, role_add()), api::Refusal::upgrade_needed);
}

TEST_F(LevelGateTest, AMemberThatHasNeverStartedIsNotInTheWay) {
  EXPECT_EQ(refuse_for_level(core_with({}, 0), role_add()), std::nullopt);
}

TEST_F(LevelGateTest, TheLogTellsTheLevelOfAMemberThatIsAway) {
  for (const bool is_marked : {false, true}) {
    Proposal own;
    own.set_member(3);
    own.set_by_member(is_marked);
    Core core = core_with({{.term = 1, .index = 2, .payload = own.SerializeAsString()}});
    Elections elections(core);
    MemberChanges members(core, elections, {});
    Proposals proposals(core, members, [](std::uint64_t) { return true; });
    Checkpoints checkpoints(core, storage_, {});
    const LevelUpgrade rise(core, proposals, checkpoints);
    EXPECT_EQ(!refuse_for_level(core, role_add()), is_marked);
  }
}

TEST_F(LevelGateTest, ComparesThatOnlyTheFirstLevelWouldCarryOutAreRefused) {
  Core core = core_with();
  core.peer_levels.greeted(3, kFirstLevel);
  etcdserverpb::PutRequest put;
  put.set_key("k");
  put.set_value(std::string(1 << 20, 'v'));
  ASSERT_TRUE(core.state.store().put(put, [](std::int64_t) { return true; }));
  Proposal proposal;
  for (int count = 1; count <= 100; ++count) {
    etcdserverpb::Compare& compare = *proposal.mutable_txn()->add_compare();
    compare.set_key("k");
    compare.set_target(etcdserverpb::Compare::VALUE);
    compare.set_result(etcdserverpb::Compare::NOT_EQUAL);
    compare.set_value("other");
    if (count == 10) {
      EXPECT_EQ(refuse_for_level(core, proposal), std::nullopt);
    }
  }
  EXPECT_EQ(refuse_for_level(core, proposal), api::Refusal::upgrade_needed);
}

class LoneLevelTest : public testing::Test {
 protected:
  void start(bool rises_alone) {
    test::SimulatedMember::Setup setup;
    setup.adjust = [rises_alone](Options& options) { options.rises_alone = rises_alone; };
    member_ = std::move(test::SimulatedMember::start(disk_, storage_, setup)).value();
    ASSERT_TRUE(member_->put("k", "v")->acknowledged());
    ASSERT_TRUE(member_->advance(std::chrono::seconds(1)));
  }
  // Programs that state no level refuse store and snapshot unless these versions are 1.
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
  start(true);
  expect_versions(kOwnLevel);
  const auto status = member_->call<etcdserverpb::StatusRequest, etcdserverpb::StatusResponse>({});
  const api::StatusLevels levels = api::levels_of(status->response);
  EXPECT_EQ(levels.cluster, kOwnLevel);
  EXPECT_THAT(levels.members, testing::ElementsAre(testing::Pair(7, kOwnLevel)));
}

TEST_F(LoneLevelTest, AnUpgradedMemberCanGoBackUntilItHasAccounts) {
  start(false);
  expect_versions(1);
  etcdserverpb::AuthRoleAddRequest request = role_add().role_add();
  using Response = etcdserverpb::AuthRoleAddResponse;
  ASSERT_TRUE((member_->call<decltype(request), Response>(request)->acknowledged()));
  ASSERT_TRUE(member_->step());
  expect_versions(kOwnLevel);  // without waiting for the next batch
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
  EXPECT_EQ(level_proposal(kAccountsLevel).version(), 1U) << "members of 0.1.0 apply it, too";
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

TEST_F(LevelGateTest, ComparesAreWeighedAndNotCarriedOut) {
  Core core = core_with();
  core.peer_levels.greeted(3, kFirstLevel);
  etcdserverpb::PutRequest put;
  for (int i = 0; i < 3000; ++i) {
    put.set_key("k" + std::to_string(i));
    ASSERT_TRUE(core.state.store().put(put, [](std::int64_t) { return true; }));
  }
  Proposal proposal;
  auto& compare = *proposal.mutable_txn()->add_failure()->mutable_request_txn()->add_compare();
  compare.set_key("k");
  compare.set_range_end("l");
  EXPECT_EQ(refuse_for_level(core, proposal), std::nullopt);
  compare.set_target(etcdserverpb::Compare::VALUE);
  EXPECT_EQ(refuse_for_level(core, proposal), api::Refusal::upgrade_needed);
}

}  // namespace
}  // namespace conclave::replica
