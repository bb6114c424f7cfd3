#include "conclave/replica/locks/turns.h"

#include <ctime>

#include <gtest/gtest.h>

#include "conclave/replica/replica.h"

#include "tests/support/simulated/memory_storage.h"
#include "tests/support/simulated/simulated_disk.h"
#include "tests/support/simulated/simulated_member.h"
#include "tests/unit/replica/one_of_three_fixture.h"

namespace conclave::replica {
namespace {

using api::Refusal;
using etcdserverpb::LeaseGrantRequest;
using etcdserverpb::LeaseGrantResponse;
using etcdserverpb::LeaseRevokeRequest;
using etcdserverpb::LeaseRevokeResponse;
using v3electionpb::CampaignRequest;
using v3electionpb::CampaignResponse;
using v3electionpb::LeaderRequest;
using v3electionpb::LeaderResponse;
using v3electionpb::ProclaimRequest;
using v3electionpb::ProclaimResponse;
using v3electionpb::ResignRequest;
using v3electionpb::ResignResponse;
using v3lockpb::LockRequest;
using v3lockpb::LockResponse;
using v3lockpb::UnlockRequest;
using v3lockpb::UnlockResponse;

class TurnsTest : public testing::Test {
 protected:
  using LockTicket = std::shared_ptr<test::Ticket<LockRequest, LockResponse>>;

  void SetUp() override {
    auto started = test::SimulatedMember::start(disk_, storage_, {});
    ASSERT_TRUE(started) << started.error().message;
    member_ = *std::move(started);
    for (const std::int64_t lease : {5, 6, 7}) {
      LeaseGrantRequest request;
      request.set_id(lease);
      request.set_ttl(1000);
      member_->call<LeaseGrantRequest, LeaseGrantResponse>(request);
    }
  }

  // Returns once the call is answered or parked.
  LockTicket lock(std::int64_t lease) {
    LockRequest request;
    request.set_name("a");
    request.set_lease(lease);
    LockTicket ticket = member_->submit<LockRequest, LockResponse>(request);
    EXPECT_TRUE(member_->step());
    return ticket;
  }
  void unlock(const std::string& key) {
    UnlockRequest request;
    request.set_key(key);
    EXPECT_TRUE((member_->call<UnlockRequest, UnlockResponse>(request)->acknowledged()));
  }
  void revoke(std::int64_t lease) {
    LeaseRevokeRequest request;
    request.set_id(lease);
    EXPECT_TRUE((member_->call<LeaseRevokeRequest, LeaseRevokeResponse>(request)->acknowledged()));
  }
  void give_up(const LockTicket& ticket) {
    member_->replica().give_up(&ticket->response);
    EXPECT_TRUE(member_->step());
  }
  void give_root_password(const std::string& password) {
    etcdserverpb::AuthUserChangePasswordRequest request;
    request.set_name("root");
    request.set_password(password);
    EXPECT_TRUE((member_
                     ->call<etcdserverpb::AuthUserChangePasswordRequest,
                            etcdserverpb::AuthUserChangePasswordResponse>(request)
                     ->acknowledged()));
  }
  // All later calls are root's.
  void log_in(const std::string& password) {
    etcdserverpb::AuthenticateRequest request;
    request.set_name("root");
    request.set_password(password);
    const auto ticket =
        member_->call<etcdserverpb::AuthenticateRequest, etcdserverpb::AuthenticateResponse>(
            request);
    ASSERT_TRUE(ticket->acknowledged());
    credentials_.token = ticket->response.token();
    member_->call_as(&credentials_);
  }
  void enable_authentication() {
    etcdserverpb::AuthUserAddRequest user;
    user.set_name("root");
    user.set_password("one");
    member_->call<etcdserverpb::AuthUserAddRequest, etcdserverpb::AuthUserAddResponse>(user);
    etcdserverpb::AuthUserGrantRoleRequest role;
    role.set_user("root");
    role.set_role("root");
    member_->call<etcdserverpb::AuthUserGrantRoleRequest, etcdserverpb::AuthUserGrantRoleResponse>(
        role);
    EXPECT_TRUE(
        (member_->call<etcdserverpb::AuthEnableRequest, etcdserverpb::AuthEnableResponse>({})
             ->acknowledged()));
    log_in("one");
  }
  void outlive_tokens() { ASSERT_TRUE(member_->advance(Options().token_time_to_live)); }
  std::int64_t keys_in_queue() {
    etcdserverpb::RangeRequest request;
    request.set_key("a/");
    request.set_range_end("a0");
    return member_->state().store().range(request)->count();
  }
  std::size_t parked() { return member_->replica().waiting_for_turns(); }

  test::SimulatedDisk disk_;
  test::MemoryStorage storage_;
  api::Credentials credentials_;
  std::unique_ptr<test::SimulatedMember> member_;
};

TEST_F(TurnsTest, ALockAndItsEndCostAnEntryEach) {
  const raft::Index before = member_->state().applied_index();
  const LockTicket first = lock(5);
  ASSERT_TRUE(first->acknowledged());
  EXPECT_EQ(first->response.key(), "a/5");
  EXPECT_EQ(first->response.header().revision(), 2);
  EXPECT_EQ(first->response.header().member_id(), 7U);
  unlock("a/5");
  EXPECT_EQ(member_->state().applied_index(), before + 2);
}

TEST_F(TurnsTest, TheyComeInTheOrderInWhichTheyEntered) {
  ASSERT_TRUE(lock(5)->acknowledged());
  const LockTicket second = lock(7);
  const LockTicket third = lock(6);
  EXPECT_EQ(parked(), 2U);
  unlock("a/5");
  EXPECT_TRUE(second->acknowledged());
  EXPECT_FALSE(third->answered);
  unlock("a/7");
  EXPECT_TRUE(third->acknowledged());
  EXPECT_EQ(parked(), 0U);
}

TEST_F(TurnsTest, AKeyOfAnyClientIsWaitedFor) {
  ASSERT_TRUE(member_->put("a/of/somebody", "")->acknowledged());
  const LockTicket ticket = lock(5);
  EXPECT_FALSE(ticket->answered);
  unlock("a/of/somebody");
  EXPECT_TRUE(ticket->acknowledged());
}

TEST_F(TurnsTest, WhoLeavesTheQueueHandsNothingOn) {
  ASSERT_TRUE(lock(5)->acknowledged());
  const LockTicket second = lock(6);
  const LockTicket third = lock(7);
  revoke(6);
  ASSERT_TRUE(second->answered);
  EXPECT_EQ(second->refusal, Refusal::turn_lost);
  EXPECT_FALSE(third->answered);
  unlock("a/5");
  EXPECT_TRUE(third->acknowledged());
}

TEST_F(TurnsTest, WhoStopsWaitingLeavesNoKey) {
  ASSERT_TRUE(lock(5)->acknowledged());
  const LockTicket second = lock(6);
  const LockTicket third = lock(7);
  EXPECT_EQ(keys_in_queue(), 3);
  give_up(second);
  EXPECT_EQ(keys_in_queue(), 2);
  unlock("a/5");
  EXPECT_TRUE(third->acknowledged());
}

TEST_F(TurnsTest, WhoStopsWaitingBeforeItsEntryIsAppliedLeavesNoKey) {
  member_->hold_log(true);
  const LockTicket ticket = lock(5);
  give_up(ticket);
  member_->hold_log(false);
  ASSERT_TRUE(member_->step());
  EXPECT_EQ(keys_in_queue(), 0);
  EXPECT_TRUE(lock(6)->acknowledged());
}

// As a client does whose connection broke.
TEST_F(TurnsTest, ACallThatIsRepeatedKeepsItsPlace) {
  ASSERT_TRUE(lock(5)->acknowledged());
  const LockTicket given_up = lock(6);
  const LockTicket behind = lock(7);
  const LockTicket repeated = lock(6);
  give_up(given_up);
  EXPECT_FALSE(repeated->answered);
  unlock("a/5");
  EXPECT_TRUE(repeated->acknowledged());
  EXPECT_FALSE(behind->answered);
}

TEST_F(TurnsTest, ACallThatFindsItsKeyAtTheHeadDoesNotRemoveIt) {
  ASSERT_TRUE(lock(5)->acknowledged());
  EXPECT_TRUE(lock(5)->acknowledged());
  member_->hold_log(true);
  const LockTicket third = lock(5);
  give_up(third);
  member_->hold_log(false);
  ASSERT_TRUE(member_->step());
  EXPECT_EQ(keys_in_queue(), 1);
}

TEST_F(TurnsTest, WithoutALeaseItGetsOneThatEnds) {
  const LockTicket ticket = lock(0);
  ASSERT_TRUE(ticket->acknowledged());
  EXPECT_EQ(keys_in_queue(), 1);
  ASSERT_TRUE(member_->advance(std::chrono::seconds(61)));
  EXPECT_EQ(keys_in_queue(), 0);
}

TEST_F(TurnsTest, AnUnknownLeaseIsRefused) {
  EXPECT_EQ(lock(99)->refusal, Refusal::lease_not_found);
  EXPECT_EQ(member_->replica().waiting_for_turns(), 0U);
}

TEST_F(TurnsTest, AWaitMayBeLongerThanTheLifeOfAToken) {
  enable_authentication();
  ASSERT_TRUE(lock(5)->acknowledged());
  const LockTicket second = lock(6);
  const LockTicket third = lock(7);
  outlive_tokens();
  EXPECT_EQ(lock(5)->refusal, Refusal::invalid_auth_token);
  give_up(third);
  EXPECT_EQ(keys_in_queue(), 2);
  log_in("one");
  unlock("a/5");
  EXPECT_TRUE(second->acknowledged());
}

TEST_F(TurnsTest, WhoHasLostThePasswordGetsNoTurnAndLeavesNoKey) {
  enable_authentication();
  ASSERT_TRUE(lock(5)->acknowledged());
  const LockTicket second = lock(6);
  give_root_password("two");
  log_in("two");
  const LockTicket third = lock(7);
  unlock("a/5");
  EXPECT_EQ(second->refusal, Refusal::old_auth_revision);
  EXPECT_TRUE(third->acknowledged());
  EXPECT_EQ(keys_in_queue(), 1);
}

TEST_F(TurnsTest, AMemberThatStopsSendsThemAwayAndRemovesTheirKeys) {
  ASSERT_TRUE(lock(5)->acknowledged());
  const LockTicket waiting = lock(6);
  const LockTicket without_lease = lock(0);
  member_->hold_log(true);
  const LockTicket entering = lock(7);
  member_->replica().drain();
  ASSERT_TRUE(member_->step());
  EXPECT_FALSE(member_->replica().idle());
  member_->hold_log(false);
  ASSERT_TRUE(member_->step());
  for (const LockTicket& each : {waiting, without_lease, entering}) {
    EXPECT_EQ(each->refusal, Refusal::stopped);
  }
  EXPECT_TRUE(member_->replica().idle());
  EXPECT_EQ(keys_in_queue(), 1);
}

TEST_F(TurnsTest, AMemberThatCannotRemoveTheKeysStillStops) {
  ASSERT_TRUE(lock(5)->acknowledged());
  const LockTicket waiting = lock(6);
  member_->hold_log(true);
  member_->replica().drain();
  ASSERT_TRUE(member_->advance(std::chrono::seconds(3)));
  EXPECT_TRUE(member_->replica().idle());
}

TEST_F(TurnsTest, WhoHasLostTheRightLeavesNoKey) {
  ASSERT_TRUE(lock(5)->acknowledged());
  const LockTicket refused = lock(6);
  const LockTicket given_up = lock(7);
  enable_authentication();
  give_up(given_up);
  EXPECT_EQ(keys_in_queue(), 2);
  unlock("a/5");
  EXPECT_EQ(refused->refusal, Refusal::user_name_empty);
  ASSERT_TRUE(member_->step());
  EXPECT_EQ(keys_in_queue(), 0);
}

TEST_F(TurnsTest, AKeyThatAnAlarmHasKeptGoesAfterIt) {
  const auto alarm = [this](etcdserverpb::AlarmRequest::AlarmAction action) {
    etcdserverpb::AlarmRequest request;
    request.set_action(action);
    request.set_alarm(etcdserverpb::CORRUPT);
    member_->call<etcdserverpb::AlarmRequest, etcdserverpb::AlarmResponse>(request);
    ASSERT_TRUE(member_->advance(std::chrono::seconds(1)));
  };
  ASSERT_TRUE(lock(5)->acknowledged());
  const LockTicket waiting = lock(6);
  alarm(etcdserverpb::AlarmRequest::ACTIVATE);
  give_up(waiting);
  EXPECT_EQ(keys_in_queue(), 2);
  alarm(etcdserverpb::AlarmRequest::DEACTIVATE);
  EXPECT_EQ(keys_in_queue(), 1);
}

TEST_F(TurnsTest, AnElectionHasOneLeaderWhoCanSpeak) {
  const auto campaign = [&](std::int64_t lease, const std::string& value) {
    CampaignRequest request;
    request.set_name("a");
    request.set_lease(lease);
    request.set_value(value);
    auto ticket = member_->submit<CampaignRequest, CampaignResponse>(request);
    EXPECT_TRUE(member_->step());
    return ticket;
  };
  const auto leader = [&] {
    LeaderRequest request;
    request.set_name("a");
    return member_->call<LeaderRequest, LeaderResponse>(request);
  };
  EXPECT_EQ(leader()->refusal, Refusal::no_elected_leader);
  const auto first = campaign(5, "one");
  const auto second = campaign(6, "two");
  ASSERT_TRUE(first->acknowledged());
  EXPECT_EQ(first->response.leader().key(), "a/5");
  EXPECT_EQ(first->response.leader().rev(), 2);
  EXPECT_EQ(leader()->response.kv().value(), "one");

  ProclaimRequest proclaim;
  *proclaim.mutable_leader() = first->response.leader();
  proclaim.set_value("more");
  EXPECT_TRUE((member_->call<ProclaimRequest, ProclaimResponse>(proclaim)->acknowledged()));
  EXPECT_EQ(leader()->response.kv().value(), "more");
  EXPECT_FALSE(second->answered);

  ResignRequest resign;
  *resign.mutable_leader() = first->response.leader();
  EXPECT_TRUE((member_->call<ResignRequest, ResignResponse>(resign)->acknowledged()));
  EXPECT_TRUE(second->acknowledged());
  EXPECT_EQ(leader()->response.kv().value(), "two");
  EXPECT_EQ((member_->call<ProclaimRequest, ProclaimResponse>(proclaim)->refusal),
            Refusal::not_elected_leader);
}

// All call with one lease, as the threads of one process may.
TEST_F(TurnsTest, ManyWhoWaitGiveUpQuickly) {
  ASSERT_TRUE(lock(5)->acknowledged());
  std::vector<LockTicket> waiting;
  for (int i = 0; i < 40'000; ++i) {
    LockRequest request;
    request.set_name("a");
    request.set_lease(6);
    waiting.push_back(member_->submit<LockRequest, LockResponse>(request));
    if (i % 1000 == 0) {
      ASSERT_TRUE(member_->step());
    }
  }
  ASSERT_TRUE(member_->step());
  ASSERT_EQ(parked(), waiting.size());
  const std::clock_t begin = std::clock();
  for (; !waiting.empty(); waiting.pop_back()) {
    member_->replica().give_up(&waiting.back()->response);
  }
  EXPECT_LT(std::clock() - begin, 3 * CLOCKS_PER_SEC);
}

// A contender whose entry the leader never appends.
class TurnsOfFollowerTest : public FollowerOfThreeTest {
 protected:
  void lock() {
    sent_after(std::chrono::seconds(2));
    request_.set_name("a");
    request_.set_lease(5);
    replica_->submit(5, api::LockCall{{&request_, &response_}}, now_);
    ASSERT_EQ(sent_after(std::chrono::milliseconds(500)).size(), 1U);
  }

  LockRequest request_;
  LockResponse response_;
};

// Else the leader would remember all that is forwarded after it.
TEST_F(TurnsOfFollowerTest, AnEntryThatIsLostAfterItsClientHasGoneIsNotAwaitedForEver) {
  lock();
  replica_->give_up(&response_);
  EXPECT_TRUE(sent_after(std::chrono::minutes(2)).empty());
  etcdserverpb::PutRequest put;
  put.set_key("k");
  etcdserverpb::PutResponse response;
  replica_->submit(6, api::PutCall{{&put, &response}}, now_);
  const std::vector<Forward> sent = sent_after(std::chrono::milliseconds(500));
  ASSERT_EQ(sent.size(), 1U);
  EXPECT_EQ(sent[0].awaited, sent[0].sequence);
}

TEST_F(TurnsOfFollowerTest, AnEntryWhoseClientTimedOutIsNotSentAgain) {
  lock();
  EXPECT_FALSE(sent_after(Options().request_timeout).empty());
  EXPECT_TRUE(sent_after(std::chrono::seconds(10)).empty());
}

// The messages of a call that has ended may be used again for the next one.
TEST_F(TurnsOfFollowerTest, TheTimeOfACallThatHasGoneDoesNotEndTheNextOne) {
  lock();
  replica_->give_up(&response_);
  sent_after(Options().request_timeout - std::chrono::seconds(4));
  replica_->submit(6, api::LockCall{{&request_, &response_}}, now_);
  sent_after(std::chrono::seconds(5));  // the first call's time ends
  EXPECT_FALSE(sent_after(std::chrono::seconds(2)).empty());
}

TEST_F(TurnsOfFollowerTest, ManyClientsGiveUpQuickly) {
  constexpr RequestId kCalls = 40'000;
  request_.set_name("a");
  request_.set_lease(5);
  std::vector<LockResponse> responses(kCalls);
  for (RequestId id = 0; id < kCalls; ++id) {
    replica_->submit(id, api::LockCall{{&request_, &responses[id]}}, now_);
  }
  const std::clock_t begin = std::clock();
  for (const LockResponse& response : responses) replica_->give_up(&response);
  EXPECT_LT(std::clock() - begin, 3 * CLOCKS_PER_SEC);
}

TEST(TurnRequestsTest, KeysAreThoseOfEtcdsClients) {
  EXPECT_EQ(contender_key("a", 0x7587f0c3), "a/7587f0c3");
  EXPECT_EQ(contender_key("", -7), "/-7");
  EXPECT_EQ(contender_key("a", std::numeric_limits<std::int64_t>::min()), "a/-8000000000000000");
}

}  // namespace
}  // namespace conclave::replica
