#include "conclave/session/session_machine.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <variant>

#include <gtest/gtest.h>

namespace conclave::session {
namespace {

using namespace std::chrono_literals;

constexpr Instant kStart{1h};
using Phase = SessionMachine::Phase;

class SessionMachineTest : public ::testing::Test {
 protected:
  template <class Action>
  std::optional<Action> take() {
    std::optional<Action> found;
    for (SessionAction& action : machine_.take_actions()) {
      if (auto* wanted = std::get_if<Action>(&action)) found = std::move(*wanted);
    }
    return found;
  }
  // Opens a session at kStart.
  void open() {
    machine_.open(kStart);
    const auto grant = take<SendGrant>();
    ASSERT_TRUE(grant);
    machine_.on_grant(kStart + 5ms, Grant{grant->id, 10s, kStart});
    ASSERT_TRUE(take<Opened>());
  }

  SessionMachine machine_{{10s, 1s, 5s, 2s}, Random(7)};
};

TEST_F(SessionMachineTest, CountsValidityFromTheSendingOfTheGrant) {
  open();
  EXPECT_EQ(machine_.valid_until(), kStart + 9s);
  EXPECT_EQ(machine_.jeopardy_at(), kStart + 5s);
  EXPECT_EQ(machine_.timer(), kStart + Duration(10s) / 3);
}

TEST_F(SessionMachineTest, CountsValidityFromTheSendingOfARenewal) {
  open();
  machine_.on_timer(kStart + Duration(10s) / 3);
  ASSERT_TRUE(take<SendRenew>());
  machine_.on_renew(kStart + 8s, Renewal{kStart + 4s, 10s});
  EXPECT_EQ(machine_.valid_until(), kStart + 13s);
}

TEST_F(SessionMachineTest, DoubtsTheStoreAfterAReleaseAndAfterEachSignOfLostWrites) {
  open();
  Instant now = kStart;
  const auto renew = [&](std::int64_t revision, std::uint64_t term, int attempts = 1) {
    for (; attempts > 0; --attempts) machine_.on_timer(now = machine_.timer());
    machine_.on_renew(now, Renewal{now, 10s, {.revision = revision, .raft_term = term}});
    return machine_.take_doubted_revision().value_or(0);
  };
  EXPECT_EQ(renew(10, 2), 0);
  EXPECT_EQ(renew(5, 3), 0) << "nothing has been released";
  machine_.note_release();
  EXPECT_EQ(renew(20, 3), 20);
  EXPECT_EQ(renew(30, 3), 0);
  EXPECT_EQ(renew(29, 3), 29);
  EXPECT_EQ(renew(29, 4), 29);
  EXPECT_EQ(renew(29, 4, /*attempts=*/2), 0);
  EXPECT_EQ(renew(29, 4, /*attempts=*/3), 29);
  EXPECT_EQ(renew(2'000'000, 4), 2'000'000);
  EXPECT_EQ(renew(2'000'000, 4), 0);
}

TEST(SessionMachine, ListsNoMoreKeysInAnHourIfItHasMore) {
  const auto searches = [](std::size_t keys, bool is_busy) {
    SessionMachine machine({10s, 1s, 5s, 2s, 1s}, Random(7));
    machine.open(kStart);
    machine.on_grant(kStart, Grant{machine.lease(), 10s, kStart});
    machine.note_release();
    std::size_t count = 0;
    for (Instant now = kStart + 1s; now <= kStart + 1h; now += 1s) {
      if (is_busy) machine.note_release();
      machine.on_timer(now);
      machine.on_renew(now, Renewal{now, 10s, {.revision = 9, .raft_term = 2}});
      if (!machine.take_doubted_revision()) continue;
      ++count;
      machine.note_search(now, keys);
    }
    return count;
  };
  for (const std::size_t keys : {200U, 2000U, 20'000U}) {
    EXPECT_EQ(searches(keys, /*is_busy=*/true) * keys, 360'000U) << keys;
  }
  EXPECT_EQ(searches(0, /*is_busy=*/false), 120U) << "a restore of etcd may leave no sign";
}

TEST_F(SessionMachineTest, AnOlderAnswerTakesNothingAway) {
  open();
  machine_.on_renew(kStart + 6s, Renewal{kStart + 5s, 10s});
  machine_.on_renew(kStart + 7s, Renewal{kStart + 4s, 10s});
  EXPECT_EQ(machine_.valid_until(), kStart + 14s);
}

TEST_F(SessionMachineTest, RenewsMoreOftenWithoutAnswers) {
  open();
  int sent = 0;
  while (machine_.timer() < machine_.valid_until()) {
    machine_.on_timer(machine_.timer());
    if (take<SendRenew>()) ++sent;
  }
  EXPECT_GE(sent, 6);
}

TEST_F(SessionMachineTest, LostIsFinalAndComesBeforeALateAnswer) {
  open();
  machine_.on_renew(kStart + 9s, Renewal{kStart + 8s, 10s});
  EXPECT_EQ(machine_.phase(), Phase::lost);
  EXPECT_TRUE(take<Lost>());
  machine_.on_renew(kStart + 9s, Renewal{kStart + 9s, 10s});
  EXPECT_EQ(machine_.phase(), Phase::lost);
  EXPECT_LE(machine_.valid_until(), kStart + 9s);
}

TEST_F(SessionMachineTest, OutlastsItsRenewalsWhileItIsVouchedFor) {
  open();
  machine_.vouch(kStart + 8s, kStart + 20s);
  machine_.on_timer(kStart + 15s);
  EXPECT_TRUE(take<SendRenew>());
  EXPECT_EQ(machine_.valid_until(), kStart + 20s);
  EXPECT_EQ(machine_.renewed_until(), kStart + 9s);
  machine_.on_renew(kStart + 16s, Renewal{kStart + 15s, 10s});
  machine_.vouch(kStart + 17s, Instant::min());
  EXPECT_EQ(machine_.valid_until(), kStart + 24s);
}

TEST_F(SessionMachineTest, VouchingSavesNoLeaseThatIsKnownToBeGone) {
  open();
  machine_.vouch(kStart + 8s, kStart + 20s);
  machine_.on_renew(kStart + 15s, Error{Errc::not_found, "no such lease"});
  EXPECT_TRUE(take<Lost>());
  EXPECT_LE(machine_.valid_until(), kStart + 15s);
}

TEST_F(SessionMachineTest, VouchingComesTooLateAfterTheDeadline) {
  open();
  machine_.vouch(kStart + 9s, kStart + 20s);
  EXPECT_TRUE(take<Lost>());
}

TEST_F(SessionMachineTest, IsLostAtItsDeadline) {
  open();
  machine_.on_timer(kStart + 9s - 1ns);
  EXPECT_EQ(machine_.phase(), Phase::open);
  static_cast<void>(machine_.take_actions());
  machine_.on_timer(kStart + 9s);
  EXPECT_TRUE(take<Lost>());
  EXPECT_EQ(machine_.timer(), Instant::max());
}

TEST_F(SessionMachineTest, ALeaseThatIsGoneIsALostSession) {
  open();
  machine_.on_renew(kStart + 4s, Error{Errc::not_found, "requested lease not found"});
  const auto lost = take<Lost>();
  ASSERT_TRUE(lost);
  EXPECT_EQ(lost->reason.code, Errc::session_lost);
}

TEST_F(SessionMachineTest, AnotherClusterIsALostSessionAndIsNamed) {
  machine_.on_cluster(kStart, 0xa);
  machine_.open(kStart);
  machine_.on_cluster(kStart, 0xa);
  machine_.on_grant(kStart + 5ms, Grant{take<SendGrant>()->id, 10s, kStart});
  machine_.on_cluster(kStart + 1s, 0xa);
  EXPECT_FALSE(take<Lost>());
  machine_.on_cluster(kStart + 2s, 0xb);
  const auto lost = take<Lost>();
  ASSERT_TRUE(lost);
  EXPECT_EQ(lost->reason.code, Errc::session_lost);
  EXPECT_NE(lost->reason.message.find("b instead of a"), std::string::npos);
}

TEST_F(SessionMachineTest, RenewsAsOftenAsItIsTold) {
  SessionMachine machine({10s, 1s, 5s, 2s, 1s}, Random(7));
  machine.open(kStart);
  machine.on_grant(kStart + 5ms, Grant{machine.lease(), 10s, kStart});
  EXPECT_EQ(machine.timer(), kStart + 1s);
}

TEST_F(SessionMachineTest, AGrantWithALostAnswerIsRetriedAndRecognized) {
  machine_.open(kStart);
  const LeaseId id = take<SendGrant>()->id;
  EXPECT_GT(id, 0);
  machine_.on_grant(kStart + 1s, Error{Errc::unknown_outcome, "no answer"});
  machine_.on_timer(machine_.timer());
  EXPECT_EQ(take<SendGrant>()->id, id);
  machine_.on_grant(kStart + 2s, Error{Errc::refused, "etcdserver: lease already exists"});
  EXPECT_EQ(take<SendRenew>()->id, id);
  machine_.on_renew(kStart + 3s, Renewal{kStart + 2s, 10s});
  EXPECT_TRUE(take<Opened>());
  EXPECT_EQ(machine_.valid_until(), kStart + 11s);
}

TEST_F(SessionMachineTest, OneGrantWaitsForASlowClusterWhileOthersLookForAnotherMember) {
  machine_.open(kStart);
  EXPECT_EQ(take<SendGrant>()->deadline, kStart + 5s);
  machine_.on_timer(machine_.timer());
  EXPECT_EQ(take<SendGrant>()->deadline, kStart + 1250ms);
  machine_.on_grant(kStart + 1250ms, Error{Errc::unknown_outcome, "no answer"});
  machine_.on_timer(machine_.timer());
  EXPECT_EQ(take<SendGrant>()->deadline, kStart + 2350ms);
  machine_.on_grant(kStart + 2s, Grant{machine_.lease() + 1, 10s, kStart});
  EXPECT_FALSE(take<Opened>()) << "that is the answer for an earlier id";
  machine_.on_grant(kStart + 4s, Grant{machine_.lease(), 10s, kStart});
  EXPECT_TRUE(take<Opened>());
}

TEST_F(SessionMachineTest, RenewsALateGrantBeforeItOpens) {
  machine_.open(kStart);
  machine_.on_grant(kStart + 4s, Grant{machine_.lease(), 6s, kStart});
  EXPECT_EQ(machine_.phase(), Phase::opening);
  EXPECT_TRUE(take<SendRenew>());
  machine_.on_renew(kStart + 4005ms, Renewal{kStart + 4s, 6s});
  EXPECT_TRUE(take<Opened>());
  EXPECT_EQ(machine_.valid_until(), kStart + 9s);
}

TEST_F(SessionMachineTest, SomebodyElsesLeaseIsNotTaken) {
  machine_.open(kStart);
  const LeaseId id = take<SendGrant>()->id;
  machine_.on_grant(kStart + 1ms, Error{Errc::refused, "etcdserver: lease already exists"});
  const auto again = take<SendGrant>();
  ASSERT_TRUE(again);
  EXPECT_NE(again->id, id);
}

TEST_F(SessionMachineTest, AGrantThatExpiredUnseenBeginsAnew) {
  machine_.open(kStart);
  const LeaseId id = take<SendGrant>()->id;
  machine_.on_grant(kStart + 1s, Error{Errc::unknown_outcome, "no answer"});
  machine_.on_timer(machine_.timer());
  machine_.on_grant(kStart + 2s, Error{Errc::refused, "lease already exists"});
  static_cast<void>(machine_.take_actions());
  machine_.on_renew(kStart + 3s, Error{Errc::not_found, "gone"});
  const auto again = take<SendGrant>();
  ASSERT_TRUE(again);
  EXPECT_NE(again->id, id);
}

TEST_F(SessionMachineTest, AStoreThatStaysAwayIsGivenUp) {
  machine_.open(kStart);
  machine_.on_grant(kStart + 1s, Error{Errc::unavailable, "connection refused"});
  machine_.on_timer(kStart + 5s);
  const auto failed = take<FailedToOpen>();
  ASSERT_TRUE(failed);
  EXPECT_EQ(failed->error.code, Errc::unavailable);
}

TEST_F(SessionMachineTest, ARefusalEndsTheOpeningAtOnce) {
  machine_.open(kStart);
  machine_.on_grant(kStart + 1s, Error{Errc::permission_denied, "permission denied"});
  const auto failed = take<FailedToOpen>();
  ASSERT_TRUE(failed);
  EXPECT_EQ(failed->error.code, Errc::permission_denied);
}

TEST_F(SessionMachineTest, AGrantThatFoundNoSpaceIsTakenBack) {
  machine_.open(kStart);
  const LeaseId id = take<SendGrant>()->id;
  machine_.on_grant(kStart + 1s, Error{Errc::resource_exhausted, "database space exceeded"});
  const auto revoke = take<SendRevoke>();
  ASSERT_TRUE(revoke) << "etcd may have carried it out";
  EXPECT_EQ(revoke->id, id);
}

TEST_F(SessionMachineTest, ClosingIsLostFirstAndThenRevokes) {
  open();
  machine_.close(kStart + 1s, {Errc::session_lost, "closed"});
  const std::vector<SessionAction> actions = machine_.take_actions();
  ASSERT_EQ(actions.size(), 2U);
  EXPECT_TRUE(std::holds_alternative<Lost>(actions[0]));
  EXPECT_TRUE(std::holds_alternative<SendRevoke>(actions[1]));
  EXPECT_LE(machine_.valid_until(), kStart + 1s);
  machine_.on_revoke(kStart + 2s, Error{Errc::not_found, "gone"});
  const auto closed = take<Closed>();
  ASSERT_TRUE(closed);
  EXPECT_TRUE(closed->result);
}

TEST_F(SessionMachineTest, AnUnknownRevocationIsReported) {
  open();
  machine_.close(kStart + 1s, {Errc::session_lost, "closed"});
  static_cast<void>(machine_.take_actions());
  machine_.on_revoke(kStart + 3s, Error{Errc::unknown_outcome, "no answer"});
  EXPECT_EQ(take<Closed>()->result.error().code, Errc::unknown_outcome);
}

TEST_F(SessionMachineTest, NamesARefusalAsTheCauseOfTheLoss) {
  open();
  const Error denied{Errc::permission_denied, "permission denied", ErrorReason::missing_right};
  machine_.on_renew(kStart + 4s, denied);
  machine_.on_renew(kStart + 5s, Renewal{kStart + 5s, 10s});
  EXPECT_FALSE(machine_.refusal());
  machine_.on_renew(kStart + 9s, denied);
  machine_.on_timer(kStart + 14s);
  const Error cause = take<Lost>().value().reason;
  EXPECT_EQ(cause.reason, ErrorReason::missing_right);
  EXPECT_EQ(cause.message, "the cluster refuses to renew the session: permission denied");
}

}  // namespace
}  // namespace conclave::session
