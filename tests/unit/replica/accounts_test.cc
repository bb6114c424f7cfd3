// Users and their rights in a member: logging in, restarts, and what this member cannot know yet.
#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <google/protobuf/text_format.h>
#include <gtest/gtest.h>

#include "conclave/api/auth.pb.h"

#include "tests/support/refusals.h"
#include "tests/support/simulated/memory_storage.h"
#include "tests/support/simulated/simulated_disk.h"
#include "tests/support/simulated/simulated_member.h"

namespace conclave::replica {
namespace {

using namespace etcdserverpb;  // NOLINT: the requests of this package
using api::Refusal;

class MemberAccountsTest : public ::testing::Test {
 protected:
  MemberAccountsTest() { start(); }
  void start() {
    member_.reset();
    test::SimulatedMember::Setup setup;
    setup.seed = ++starts_;
    auto started = test::SimulatedMember::start(disk_, storage_, std::move(setup));
    CONCLAVE_CHECK(started, "the member starts");
    member_ = *std::move(started);
  }

  // The refusal, or nothing.
  template <class Request, class Response>
  std::optional<Refusal> ask(const std::string& text, Response* response = nullptr) {
    Request request;
    EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &request)) << text;
    const auto ticket = member_->call<Request, Response>(request);
    EXPECT_TRUE(ticket->answered) << text;
    if (response != nullptr) *response = ticket->response;
    return ticket->refusal;
  }
  void enable() {
    EXPECT_FALSE((ask<AuthUserAddRequest, AuthUserAddResponse>("name: 'root' password: 'secret'")));
    EXPECT_FALSE(
        (ask<AuthUserGrantRoleRequest, AuthUserGrantRoleResponse>("user: 'root' role: 'root'")));
    EXPECT_FALSE((ask<AuthEnableRequest, AuthEnableResponse>("")));
  }
  // As root, from now on.
  std::optional<Refusal> log_in(const std::string& password) {
    AuthenticateResponse response;
    const auto refusal = ask<AuthenticateRequest, AuthenticateResponse>(
        "name: 'root' password: '" + password + "'", &response);
    credentials_.token = response.token();
    if (!refusal) member_->call_as(&credentials_);
    return refusal;
  }
  std::optional<Refusal> put() { return ask<PutRequest, PutResponse>("key: 'a'"); }

  test::SimulatedDisk disk_;
  test::MemoryStorage storage_;
  std::uint64_t starts_ = 0;
  api::Credentials credentials_;
  std::unique_ptr<test::SimulatedMember> member_;
};

TEST_F(MemberAccountsTest, NoPasswordGetsIntoTheLog) {
  enable();
  EXPECT_EQ(log_in("wrong"), Refusal::authentication_failed);
  EXPECT_EQ(log_in("secret"), std::nullopt);
  const raft::Log& log = member_->replica().raft().log();
  for (raft::Index index = log.compacted().index + 1; index <= log.last_index(); ++index) {
    Proposal proposal;
    ASSERT_TRUE(parse_proposal(log.at(index).payload, proposal));
    EXPECT_EQ(proposal.user_add().password(), "");
    EXPECT_EQ(proposal.ShortDebugString().find("\"secret\""), std::string::npos);
  }
}

TEST_F(MemberAccountsTest, ARestartKeepsUsersButNoTokens) {
  enable();
  EXPECT_EQ(log_in("secret"), std::nullopt);
  EXPECT_EQ(put(), std::nullopt);
  ASSERT_TRUE(member_->advance(std::chrono::seconds(1)));
  start();
  EXPECT_EQ(put(), Refusal::user_name_empty);
  member_->call_as(&credentials_);
  EXPECT_EQ(put(), Refusal::invalid_auth_token);
  EXPECT_EQ(log_in("secret"), std::nullopt);
  EXPECT_EQ(put(), std::nullopt);
}

// The client has logged in at another member, from which this one has not heard yet.
TEST_F(MemberAccountsTest, ACallWaitsForItsToken) {
  enable();
  EXPECT_EQ(log_in("secret"), std::nullopt);
  const raft::Index applied = member_->state().applied_index();
  const api::Credentials later{"token." + std::to_string(applied + 1), ""};
  member_->call_as(&later);
  PutRequest request;
  request.set_key("a");
  const auto waiting = member_->submit<PutRequest, PutResponse>(request);
  ASSERT_TRUE(member_->step());
  EXPECT_FALSE(waiting->answered);
  member_->call_as(nullptr);
  EXPECT_EQ(log_in("secret"), std::nullopt);  // makes just this token known
  ASSERT_TRUE(member_->step());
  EXPECT_TRUE(waiting->acknowledged());

  const api::Credentials never{"token.999999", ""};
  member_->call_as(&never);
  EXPECT_EQ(put(), Refusal::invalid_auth_token);
}

TEST_F(MemberAccountsTest, ACancelDoesNotOvertakeAWatchThatWaitsForItsToken) {
  enable();
  const api::Credentials later{"token." + std::to_string(member_->state().applied_index() + 1), ""};
  Replica& replica = member_->replica();
  replica.watches().open(1);
  WatchCreateRequest watch;
  watch.set_key("a");
  for (const std::int64_t id : {5, 6}) {
    watch.set_watch_id(id);
    replica.watch(1, watch, &later, member_->now());
  }
  replica.cancel_watch(1, 5, &later, member_->now());
  EXPECT_EQ(log_in("secret"), std::nullopt);
  ASSERT_TRUE(member_->step());
  EXPECT_EQ(replica.watches().watcher_count(), 1U);
}

// Each step of the member looks at all that wait.
TEST_F(MemberAccountsTest, FewCallsWaitForTokensThatAreMadeUp) {
  enable();
  const api::Credentials never{"token.999999", ""};
  member_->call_as(&never);
  PutRequest request;
  request.set_key("a");
  std::vector<std::shared_ptr<test::Ticket<PutRequest, PutResponse>>> tickets;
  for (int i = 0; i < 5000; ++i) {
    tickets.push_back(member_->submit<PutRequest, PutResponse>(request));
  }
  ASSERT_TRUE(member_->step());
  const auto refused = std::ranges::count(tickets, std::optional(Refusal::invalid_auth_token),
                                          [](const auto& ticket) { return ticket->refusal; });
  EXPECT_EQ(refused, 4000);
}

TEST_F(MemberAccountsTest, AnEntryOfAMemberThatDidNotKnowBetterIsRefused) {
  enable();
  StateMachine state(storage_);
  ASSERT_TRUE(member_->advance(std::chrono::seconds(1)));
  ASSERT_TRUE(state.load());
  const auto apply = [&](Proposal proposal) {
    proposal.set_version(kProposalVersion);
    raft::Entry entry;
    entry.term = state.applied_term();
    entry.index = state.applied_index() + 1;
    return test::refusal_in(state.apply(entry, proposal, nullptr)->reply);
  };
  Proposal put;
  put.mutable_put()->set_key("a");
  EXPECT_EQ(apply(put), Refusal::user_name_empty);
  put.mutable_caller()->set_user("root");
  EXPECT_EQ(apply(put), Refusal::old_auth_revision);
  put.mutable_caller()->set_revision(state.accounts().revision());
  EXPECT_EQ(apply(put), std::nullopt);
  Proposal compaction;
  compaction.mutable_compact()->set_revision(2);
  EXPECT_EQ(apply(compaction), Refusal::user_name_empty);
  compaction.set_by_member(true);
  EXPECT_EQ(apply(compaction), std::nullopt);
}

TEST_F(MemberAccountsTest, AMemberThatDidNotKnowBetterChangesNoMembers) {
  const auto add_learner = [&](std::uint64_t sequence) {
    Proposal proposal;
    proposal.set_version(kProposalVersion);
    proposal.set_member(member_->replica().raft().id());
    MemberChange& change = *proposal.mutable_member_change();
    change.set_kind(MemberChange::ADD);
    change.mutable_member()->set_id(100 + sequence);
    change.mutable_member()->add_peerurls("http://n" + std::to_string(sequence));
    change.mutable_member()->set_islearner(true);
    const Member sender = *member_->state().membership().find(member_->replica().raft().id());
    member_->replica().receive(sender.id, sender.data_incarnation,
                               Forward{member_->replica().raft().term(), 7, sequence,
                                       proposal.SerializeAsString(), sequence},
                               member_->now());
    EXPECT_TRUE(member_->step());
    return member_->state().membership().find(100 + sequence) != nullptr;
  };
  enable();
  EXPECT_FALSE(add_learner(1));
  EXPECT_EQ(log_in("secret"), std::nullopt);
  EXPECT_FALSE((ask<AuthDisableRequest, AuthDisableResponse>("")));
  EXPECT_TRUE(add_learner(2));
}

// Members of release 0.1 apply the same entries.
TEST_F(MemberAccountsTest, NoUnknownFieldGetsIntoTheLog) {
  EXPECT_FALSE((ask<AuthRoleAddRequest, AuthRoleAddResponse>("name: 'dev'")));
  AuthRoleGrantPermissionRequest grant;
  grant.set_name("dev");
  ASSERT_TRUE(grant.mutable_perm()->ParseFromString("\x12\x01k\x7a\x07unknown"));
  EXPECT_TRUE((member_->call<AuthRoleGrantPermissionRequest, AuthRoleGrantPermissionResponse>(grant)
                   ->acknowledged()));
  const raft::Log& log = member_->replica().raft().log();
  EXPECT_EQ(log.at(log.last_index()).payload.find("unknown"), std::string::npos);
}

TEST_F(MemberAccountsTest, NoControlCharacterGetsIntoAMembersUrl) {
  for (const std::string url : {"http://a\\nb:1", "http://a\\000b:1", "http://a:1\\r"}) {
    EXPECT_EQ((ask<MemberAddRequest, MemberAddResponse>("peerURLs: '" + url + "'")),
              Refusal::member_urls_invalid);
  }
}

TEST_F(MemberAccountsTest, ManyLoginsOfOneUserLeaveRoomForOthers) {
  EXPECT_FALSE((ask<AuthUserAddRequest, AuthUserAddResponse>("name: 'ann' password: 'a'")));
  enable();
  AuthenticateRequest wrong;
  wrong.set_name("ann");
  std::shared_ptr<test::Ticket<AuthenticateRequest, AuthenticateResponse>> last;
  for (int i = 0; i < 1001; ++i) {
    last = member_->submit<AuthenticateRequest, AuthenticateResponse>(wrong);
  }
  EXPECT_EQ(log_in("secret"), std::nullopt);
  EXPECT_EQ(last->refusal, Refusal::too_many_requests);
}

TEST_F(MemberAccountsTest, ASnapshotHoldsTheUsers) {
  enable();
  const SnapshotState snapshot = member_->state().snapshot_state(11);
  test::MemoryStorage copy;
  mvcc::Batch batch;
  batch.writes = StateMachine::position_of(snapshot.head);
  ASSERT_TRUE(copy.commit(batch));
  StateMachine restored(copy);
  ASSERT_TRUE(restored.load());
  EXPECT_TRUE(restored.accounts().enabled());
  EXPECT_EQ(restored.accounts().encode(), member_->state().accounts().encode());
}

TEST_F(MemberAccountsTest, WatchersWithoutAUserEndWhenUsersAreAskedFor) {
  member_->replica().watches().open(1);
  WatchCreateRequest watch;
  watch.set_key("a");
  member_->replica().watch(1, watch, nullptr, member_->now());
  ASSERT_TRUE(member_->step());
  member_->replica().watches().acknowledge(1);
  member_->clear_deliveries();
  enable();
  ASSERT_EQ(member_->deliveries().size(), 1U);
  const WatchResponse response = member_->deliveries().front().batch.messages.front().decode();
  EXPECT_TRUE(response.canceled());
  EXPECT_EQ(response.cancel_reason(), api::status_text(Refusal::user_name_empty));
}

}  // namespace
}  // namespace conclave::replica
