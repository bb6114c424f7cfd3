#include <gtest/gtest.h>

#include "conclave/replica/replica.h"
#include "conclave/replica/storage/alarms.h"

#include "tests/support/simulated/memory_storage.h"
#include "tests/support/simulated/simulated_disk.h"
#include "tests/support/simulated/simulated_member.h"
#include "tests/unit/replica/one_of_three_fixture.h"

namespace conclave::replica {
namespace {

using namespace etcdserverpb;  // NOLINT: a file of tests of this package's messages
using api::Refusal;
using std::chrono::seconds;

constexpr std::uint64_t kSelf = 7;
constexpr std::uint64_t kQuota = 100'000;

class AlarmTest : public testing::Test {
 protected:
  void SetUp() override { start(); }
  void start() {
    test::SimulatedMember::Setup setup;
    setup.seed = ++starts_;
    setup.adjust = [](Options& options) { options.quota_bytes = kQuota; };
    auto started = test::SimulatedMember::start(disk_, storage_, std::move(setup));
    ASSERT_TRUE(started) << started.error().message;
    member_ = *std::move(started);
  }

  // The alarms in the response, in the form that Status uses, each followed by a blank.
  std::string alarm(AlarmRequest::AlarmAction action, std::uint64_t member, AlarmType type) {
    AlarmRequest request;
    request.set_action(action);
    request.set_memberid(member);
    request.set_alarm(type);
    const auto ticket = member_->call<AlarmRequest, AlarmResponse>(request);
    EXPECT_TRUE(ticket->acknowledged());
    std::string text;
    for (const AlarmMember& each : ticket->response.alarms()) text += text_of(each) + " ";
    return text;
  }
  std::string raised() { return alarm(AlarmRequest::GET, 0, NONE); }
  std::vector<std::string> errors() {
    const auto ticket = member_->call<StatusRequest, StatusResponse>({});
    return {ticket->response.errors().begin(), ticket->response.errors().end()};
  }

  std::optional<Refusal> put(const std::string& key, const std::string& value = "1") {
    return member_->put(key, value)->refusal;
  }
  std::optional<Refusal> put_in_txn(int nesting) {
    TxnRequest request;
    TxnRequest* innermost = &request;
    for (int i = 0; i < nesting; ++i) {
      innermost = innermost->add_failure()->mutable_request_txn();
    }
    innermost->add_failure()->mutable_request_put()->set_key("t");
    return member_->call<TxnRequest, TxnResponse>(request)->refusal;
  }
  std::optional<Refusal> erase(const std::string& key) {
    DeleteRangeRequest request;
    request.set_key(key);
    return member_->call<DeleteRangeRequest, DeleteRangeResponse>(request)->refusal;
  }
  std::optional<Refusal> grant(std::int64_t id, std::int64_t ttl_s = 100) {
    LeaseGrantRequest request;
    request.set_id(id);
    request.set_ttl(ttl_s);
    return member_->call<LeaseGrantRequest, LeaseGrantResponse>(request)->refusal;
  }
  std::optional<Refusal> revoke(std::int64_t id) {
    LeaseRevokeRequest request;
    request.set_id(id);
    return member_->call<LeaseRevokeRequest, LeaseRevokeResponse>(request)->refusal;
  }
  std::optional<Refusal> compact(std::int64_t revision) {
    CompactionRequest request;
    request.set_revision(revision);
    request.set_physical(true);
    return member_->call<CompactionRequest, CompactionResponse>(request)->refusal;
  }
  // Puts keys until one is refused; returns how many were accepted.
  int fill() {
    int keys = 0;
    while (keys < 1000 && !put("key" + std::to_string(keys), std::string(5000, 'x'))) ++keys;
    EXPECT_LT(keys, 1000);
    return keys;
  }

  test::SimulatedDisk disk_;
  test::MemoryStorage storage_;
  std::uint64_t starts_ = 0;
  std::unique_ptr<test::SimulatedMember> member_;
};

TEST_F(AlarmTest, IsRaisedListedAndTakenBack) {
  EXPECT_EQ(raised(), "");
  EXPECT_EQ(alarm(AlarmRequest::ACTIVATE, 9, NOSPACE), "memberID:9 alarm:NOSPACE ");
  EXPECT_EQ(alarm(AlarmRequest::ACTIVATE, 9, NOSPACE), "memberID:9 alarm:NOSPACE ");
  EXPECT_EQ(alarm(AlarmRequest::ACTIVATE, 0, CORRUPT), "alarm:CORRUPT ");
  EXPECT_EQ(raised(), "memberID:9 alarm:NOSPACE alarm:CORRUPT ");
  EXPECT_EQ(alarm(AlarmRequest::GET, 0, CORRUPT), "alarm:CORRUPT ");
  EXPECT_EQ(errors(), (std::vector<std::string>{"memberID:9 alarm:NOSPACE", "alarm:CORRUPT"}));
  EXPECT_EQ(alarm(AlarmRequest::DEACTIVATE, 8, NOSPACE), "");
  EXPECT_EQ(alarm(AlarmRequest::DEACTIVATE, 9, NOSPACE), "memberID:9 alarm:NOSPACE ");
  EXPECT_EQ(raised(), "alarm:CORRUPT ");
}

TEST_F(AlarmTest, OfNoOrAnUnknownTypeDoesNothing) {
  EXPECT_EQ(alarm(AlarmRequest::ACTIVATE, 9, NONE), "");
  EXPECT_EQ(alarm(AlarmRequest::ACTIVATE, 9, static_cast<AlarmType>(77)), "");
  EXPECT_EQ(alarm(AlarmRequest::DEACTIVATE, 9, NONE), "");
  EXPECT_EQ(raised(), "");
  EXPECT_EQ(put("a"), std::nullopt);
}

TEST_F(AlarmTest, NoSpaceRefusesOnlyRequestsThatAddData) {
  ASSERT_EQ(put("a"), std::nullopt);
  ASSERT_EQ(grant(1), std::nullopt);
  alarm(AlarmRequest::ACTIVATE, 9, NOSPACE);
  EXPECT_EQ(put("b"), Refusal::no_space);
  EXPECT_EQ(put_in_txn(0), Refusal::no_space);
  EXPECT_EQ(put_in_txn(2), Refusal::no_space);
  EXPECT_EQ(grant(2), Refusal::no_space);
  EXPECT_EQ(member_->get("a"), "1");
  EXPECT_EQ(erase("a"), std::nullopt);
  EXPECT_EQ(revoke(1), std::nullopt);
  EXPECT_EQ(compact(2), std::nullopt);
  ASSERT_TRUE(member_->advance(seconds(60)));
  EXPECT_EQ(put("b"), Refusal::no_space) << "an operator's alarm does not go by itself";
}

TEST_F(AlarmTest, CorruptRefusesEveryChangeAndEndsNoLease) {
  ASSERT_EQ(grant(1, 2), std::nullopt);
  ASSERT_TRUE(member_->put("a", "1", 1)->acknowledged());
  alarm(AlarmRequest::ACTIVATE, 9, NOSPACE);
  alarm(AlarmRequest::ACTIVATE, 9, CORRUPT);
  EXPECT_EQ(put("b"), Refusal::corrupt);
  EXPECT_EQ(put_in_txn(1), Refusal::corrupt);
  EXPECT_EQ(erase("a"), Refusal::corrupt);
  EXPECT_EQ(grant(2), Refusal::corrupt);
  EXPECT_EQ(revoke(1), Refusal::corrupt);
  EXPECT_EQ(compact(2), Refusal::corrupt);
  ASSERT_TRUE(member_->advance(seconds(60)));
  EXPECT_EQ(member_->get("a"), "1");
  alarm(AlarmRequest::DEACTIVATE, 9, CORRUPT);
  ASSERT_TRUE(member_->advance(seconds(60)));
  EXPECT_EQ(member_->get("a"), "");
  EXPECT_EQ(put("b"), Refusal::no_space);
}

TEST_F(AlarmTest, IsThereAgainAfterACrashFromTheLogAndFromTheStore) {
  alarm(AlarmRequest::ACTIVATE, 9, NOSPACE);
  alarm(AlarmRequest::ACTIVATE, 3, CORRUPT);
  member_.reset();
  start();
  EXPECT_EQ(raised(), "memberID:9 alarm:NOSPACE memberID:3 alarm:CORRUPT ");
  alarm(AlarmRequest::DEACTIVATE, 3, CORRUPT);
  ASSERT_TRUE(member_->advance(seconds(1)));
  ASSERT_TRUE(storage_.sync());
  ASSERT_TRUE(*storage_.get(mvcc::Table::meta, "alarms"));
  member_.reset();
  start();
  EXPECT_EQ(raised(), "memberID:9 alarm:NOSPACE ");
  EXPECT_EQ(put("a"), Refusal::no_space);
}

TEST_F(AlarmTest, ARequestThatTheQuotaRefusesRaisesIt) {
  const int keys = fill();
  ASSERT_GT(keys, 5);
  EXPECT_EQ(raised(), "memberID:7 alarm:NOSPACE ");
  EXPECT_EQ(put("more"), Refusal::no_space);
  EXPECT_EQ(member_->get("key0").size(), 5000U);
  EXPECT_EQ(member_->get("key" + std::to_string(keys)), "");
}

// None of these puts is applied yet when the last one is submitted.
TEST_F(AlarmTest, RequestsThatComeAtOnceCountTogether) {
  std::vector<std::shared_ptr<test::Ticket<PutRequest, PutResponse>>> tickets;
  for (int i = 0; i < 100; ++i) {
    PutRequest request;
    request.set_key("key" + std::to_string(i));
    request.set_value(std::string(5000, 'x'));
    tickets.push_back(member_->submit<PutRequest, PutResponse>(request));
  }
  ASSERT_TRUE(member_->advance(seconds(1)));
  int accepted = 0;
  for (const auto& ticket : tickets) {
    ASSERT_TRUE(ticket->answered);
    if (ticket->refusal) {
      EXPECT_EQ(ticket->refusal, Refusal::no_space);
    } else {
      ++accepted;
    }
  }
  EXPECT_GT(accepted, 10);
  EXPECT_LT(storage_.size_in_use_bytes(), kQuota);
}

TEST_F(AlarmTest, ARequestTooLargeForWhatIsLeftIsRefusedAlone) {
  EXPECT_EQ(put("large", std::string(kQuota, 'x')), Refusal::no_space);
  EXPECT_EQ(raised(), "");
  EXPECT_EQ(put("small"), std::nullopt);
}

// An operator disarms the alarm while the store is full; the next request raises it again.
TEST_F(AlarmTest, AFullStoreRaisesItAgain) {
  fill();
  EXPECT_EQ(alarm(AlarmRequest::DEACTIVATE, kSelf, NOSPACE), "memberID:7 alarm:NOSPACE ");
  EXPECT_EQ(raised(), "");
  EXPECT_EQ(put("more", std::string(5000, 'x')), Refusal::no_space);
  EXPECT_EQ(raised(), "memberID:7 alarm:NOSPACE ");
}

TEST_F(AlarmTest, TheQuotasAlarmIsDisarmedOnceThereIsRoom) {
  const int keys = fill();
  ASSERT_TRUE(member_->advance(seconds(1)));
  EXPECT_EQ(erase("key0"), std::nullopt);
  ASSERT_TRUE(member_->advance(seconds(1)));
  EXPECT_EQ(raised(), "memberID:7 alarm:NOSPACE ") << "what is deleted is history yet";
  for (int i = 1; i < keys / 2; ++i) erase("key" + std::to_string(i));
  EXPECT_EQ(compact(member_->state().store().current_revision()), std::nullopt);
  ASSERT_TRUE(member_->advance(seconds(1)));
  EXPECT_EQ(raised(), "");
  EXPECT_EQ(put("more"), std::nullopt);
  EXPECT_EQ(errors(), std::vector<std::string>{});
}

TEST_F(AlarmTest, AnOperatorMayTakeOverTheQuotasAlarm) {
  const int keys = fill();
  EXPECT_EQ(alarm(AlarmRequest::ACTIVATE, kSelf, NOSPACE), "memberID:7 alarm:NOSPACE ");
  for (int i = 0; i < keys; ++i) erase("key" + std::to_string(i));
  EXPECT_EQ(compact(member_->state().store().current_revision()), std::nullopt);
  ASSERT_TRUE(member_->advance(seconds(5)));
  EXPECT_EQ(put("more"), Refusal::no_space);
  alarm(AlarmRequest::DEACTIVATE, kSelf, NOSPACE);
  EXPECT_EQ(put("more"), std::nullopt);
}

// A member whose quota is smaller than that of the leader, which accepts the writes.
class SmallQuotaTest : public OneOfThreeTest {
 protected:
  void SetUp() override {
    Options options = options_of_first();
    options.quota_bytes = kQuota;
    start(std::move(options));
  }

  std::vector<AlarmRequest> asked_after_put(std::uint64_t value_bytes) {
    Proposal proposal;
    proposal.mutable_put()->set_key("k");
    proposal.mutable_put()->set_value(std::string(value_bytes, 'x'));
    return asked_after(std::move(proposal));
  }
  std::vector<AlarmRequest> asked_after_alarm(std::uint64_t member, bool by_quota) {
    Proposal proposal;
    *proposal.mutable_alarm_change() = alarm_change(NOSPACE, member);
    proposal.mutable_alarm_change()->set_by_quota(by_quota);
    return asked_after(std::move(proposal));
  }
  // The leader commits the proposal; returns the alarms that the member then proposes.
  std::vector<AlarmRequest> asked_after(Proposal proposal) {
    proposal.set_version(kProposalVersion);
    proposal.set_member(2);
    const raft::Index index = replica_->raft().log().last_index() + 1;
    const raft::Term before = index == 2 ? 1 : 3;
    receive({.kind = raft::MessageKind::append,
             .from = 2,
             .term = 3,
             .log_index = index - 1,
             .log_term = before,
             .entries = {{3, index, raft::EntryKind::normal, proposal.SerializeAsString()}},
             .commit = index},
            kStart);
    std::vector<AlarmRequest> asked;
    for (int round = 0; round < 3; ++round) {
      EXPECT_TRUE(replica_->process(kStart));
      Output output = replica_->take_output();
      for (const auto& message : output.to_peers) {
        const auto* forward = std::get_if<Forward>(&message.content);
        Proposal forwarded;
        if (forward == nullptr || !parse_proposal(forward->proposal, forwarded)) continue;
        if (forwarded.has_alarm_change()) asked.push_back(forwarded.alarm_change().request());
      }
      for (const auto& write : output.log_writes) replica_->log_persisted(write.ready_number);
    }
    return asked;
  }
};

TEST_F(SmallQuotaTest, RaisesTheAlarmForAll) {
  EXPECT_EQ(asked_after_put(kQuota / 2).size(), 0U);
  const std::vector<AlarmRequest> asked = asked_after_put(kQuota / 2);
  ASSERT_EQ(asked.size(), 1U);
  EXPECT_EQ(asked[0].action(), AlarmRequest::ACTIVATE);
  EXPECT_EQ(asked[0].alarm(), NOSPACE);
  EXPECT_EQ(asked[0].memberid(), 1U);
}

TEST_F(SmallQuotaTest, ClearsAQuotasAlarmThatCameAfterItsMemberWasRemoved) {
  EXPECT_EQ(asked_after_alarm(3, /*by_quota=*/true).size(), 0U) << "3 is a member";
  EXPECT_EQ(asked_after_alarm(8, /*by_quota=*/false).size(), 0U) << "an operator raised it";
  const std::vector<AlarmRequest> asked = asked_after_alarm(9, /*by_quota=*/true);
  ASSERT_EQ(asked.size(), 1U);
  EXPECT_EQ(asked[0].action(), AlarmRequest::DEACTIVATE);
  EXPECT_EQ(asked[0].memberid(), 9U);
}

// Many requests are refused at the same time, but raise the alarm with one entry.
TEST_F(AlarmTest, IsRaisedByOneEntryHoweverManyAreRefused) {
  fill();
  alarm(AlarmRequest::DEACTIVATE, kSelf, NOSPACE);
  ASSERT_TRUE(member_->advance(seconds(1)));
  const raft::Index before = member_->state().applied_index();
  std::vector<std::shared_ptr<test::Ticket<PutRequest, PutResponse>>> tickets;
  for (int i = 0; i < 10; ++i) {
    PutRequest request;
    request.set_key("more");
    request.set_value(std::string(5000, 'x'));
    tickets.push_back(member_->submit<PutRequest, PutResponse>(request));
  }
  ASSERT_TRUE(member_->step());
  for (const auto& ticket : tickets) EXPECT_EQ(ticket->refusal, Refusal::no_space);
  EXPECT_EQ(member_->state().applied_index(), before + 1);
}

// NOSPACE for member 7, raised by its quota, and for member 8, raised by an operator.
Alarms of_a_quota_and_an_operator() {
  Alarms alarms;
  for (const std::uint64_t member : {7, 8}) {
    AlarmChange change;
    change.mutable_request()->set_action(AlarmRequest::ACTIVATE);
    change.mutable_request()->set_alarm(NOSPACE);
    change.mutable_request()->set_memberid(member);
    change.set_by_quota(member == 7);
    alarms.apply(change, nullptr);
  }
  return alarms;
}

TEST(Alarms, OfARemovedMemberStayOnlyWhereAnOperatorRaisedThem) {
  Alarms alarms = of_a_quota_and_an_operator();
  ASSERT_TRUE(alarms.take_write());
  alarms.forget(7);
  alarms.forget(8);
  EXPECT_FALSE(alarms.raised(NOSPACE, 7));
  EXPECT_TRUE(alarms.raised(NOSPACE, 8));
  EXPECT_TRUE(alarms.take_write());
}

TEST(Alarms, OfMembersThatAreReplacedStayOnlyWhereAnOperatorRaisedThem) {
  Alarms alarms = of_a_quota_and_an_operator();
  ASSERT_TRUE(alarms.take_write());
  alarms.forget_quotas();
  EXPECT_FALSE(alarms.raised(NOSPACE, 7));
  EXPECT_TRUE(alarms.raised(NOSPACE, 8));
  EXPECT_TRUE(alarms.take_write());
}

TEST(Alarms, RefuseForeignBytes) {
  EXPECT_EQ(Alarms().restore("").error().code, Errc::corrupt);
  EXPECT_EQ(Alarms().restore(std::string("\1\1\0", 3)).error().code, Errc::corrupt);
  EXPECT_EQ(Alarms().restore("\2").error().code, Errc::refused) << "of a later version";
}

}  // namespace
}  // namespace conclave::replica
