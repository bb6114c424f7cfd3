// What the first leader of a new or a restored cluster does before anybody is served.

#include <cstdint>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/replica/membership/cluster_start.h"
#include "conclave/replica/replica.h"

#include "tests/unit/replica/one_of_three_fixture.h"

namespace conclave::replica {
namespace {

Membership members_up_to(std::uint64_t last) {
  std::vector<Member> members;
  for (std::uint64_t id = 1; id <= last; ++id) {
    members.push_back({id, "n" + std::to_string(id), {"http://n" + std::to_string(id)}, {}});
  }
  return Membership(members);
}

class FirstLeaderTest : public OneOfThreeTest {
 protected:
  static constexpr std::int64_t kNowUs = 1'800'000'000'000'000;

  void SetUp() override {}
  void begin(Dating dating, std::int64_t now_us, bool initial_auth = false) {
    Membership members = members_up_to(3);
    members.set_dating(dating);
    StateMachine state(storage_);
    ASSERT_TRUE(state.load());
    state.begin(members, kFounding.index, kFounding.term);
    ASSERT_TRUE(storage_.commit(*state.take_batch()));
    Options options = options_of_first();
    options.pre_vote = false;
    options.initial_auth = initial_auth;
    options.microseconds_since_1970 = [now_us] { return now_us; };
    start(options);
  }
  void settle() {
    for (int round = 0; round < 4; ++round) {
      ASSERT_TRUE(replica_->process(now_));
      for (const auto& write : replica_->take_output().log_writes) {
        replica_->log_persisted(write.ready_number);
      }
    }
  }
  void from_second(raft::MessageKind kind, raft::Index index = 0) {
    raft::Message message{.kind = kind, .from = 2, .term = replica_->raft().term()};
    message.log_index = index;
    receive(message, now_);
    settle();
  }
  void elect() {
    for (; replica_->raft().role() != raft::Role::candidate; now_ += Options().tick) {
      replica_->tick(now_);
    }
    settle();
    from_second(raft::MessageKind::vote_response);
    ASSERT_EQ(replica_->raft().role(), raft::Role::leader);
  }
  // Commits one entry after the other, and returns the revision at which serving begins.
  std::int64_t first_served_revision() {
    for (raft::Index index = 2; !replica_->may_serve() && index < 20; ++index) {
      EXPECT_FALSE(replica_->check_serves_watches());
      from_second(raft::MessageKind::append_response, index);
    }
    EXPECT_TRUE(replica_->may_serve());
    return replica_->state().store().current_revision();
  }

  Instant now_ = kStart;
};

TEST_F(FirstLeaderTest, RaisesTheRevisionToItsClock) {
  begin(Dating::wanted, kNowUs);
  elect();
  EXPECT_EQ(first_served_revision(), kNowUs);
  EXPECT_EQ(replica_->state().store().compact_revision(), kNowUs);
  EXPECT_EQ(replica_->state().membership().dating(), Dating::done);
}

TEST_F(FirstLeaderTest, LeavesARevisionThatTheRestoreHasPutAheadOfItsClock) {
  begin(Dating::wanted, 0);
  elect();
  EXPECT_EQ(first_served_revision(), 1);
}

TEST_F(FirstLeaderTest, AddsTheFixedBumpIfNeitherTheRestoreNorItsClockHasHelped) {
  begin(Dating::required, 0);
  elect();
  EXPECT_EQ(first_served_revision(), 1 + kRevisionBump);
}

TEST_F(FirstLeaderTest, TurnsAuthenticationOnInANewCluster) {
  begin(Dating::done, kNowUs, /*initial_auth=*/true);
  elect();
  EXPECT_EQ(first_served_revision(), 1);
  EXPECT_TRUE(replica_->state().accounts().enabled());
}

TEST(DatingTest, OnlyARequiredOneHasAVersionThatEarlierReleasesRefuse) {
  for (const Dating dating : {Dating::done, Dating::wanted, Dating::required}) {
    Membership members = members_up_to(3);
    members.set_dating(dating);
    MembershipRecord record;
    ASSERT_TRUE(record.ParseFromString(members.encode()));
    EXPECT_EQ(is_known_format(record.version()), dating != Dating::required);
    Membership read;
    ASSERT_TRUE(read.restore(members.encode()));
    EXPECT_EQ(read.dating(), dating);
  }
}

TEST(OutlastingTest, AClusterOutlastsARestoreIfTwoMajoritiesFitBesideEachOther) {
  const auto outlasts = [](std::uint64_t running, std::uint64_t restored, std::uint64_t self) {
    const Membership members = members_up_to(restored);
    return outlasts_restore(members_up_to(running), members, members.all().at(self - 1));
  };
  EXPECT_TRUE(outlasts(1, 3, 2));
  EXPECT_TRUE(outlasts(3, 5, 4));
  EXPECT_FALSE(outlasts(3, 5, 3)) << "this restore takes a member from it";
  EXPECT_FALSE(outlasts(2, 3, 3));
  EXPECT_FALSE(outlasts(0, 3, 1)) << "a member without data";
}

}  // namespace
}  // namespace conclave::replica
