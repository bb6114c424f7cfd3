#include "conclave/client/core/member_sync.h"

#include <optional>
#include <set>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "conclave/api/auth.pb.h"
#include "conclave/api/rpc.pb.h"

#include "tests/unit/client/core_fixture.h"

namespace conclave::client {
namespace {

class MemberSyncTest : public CoreFixture {
 protected:
  using Names = std::vector<std::string>;
  static constexpr auto kInterval = std::chrono::minutes(1);
  static constexpr std::uint64_t kCluster = 9;

  void open_syncing(Names given, bool has_tls_files = false, Credentials credentials = {}) {
    credentials.on_failed = [this](const Error&) { ++failures_; };
    core_ =
        StoreCore::open(executor_, network_,
                        {.endpoints = std::move(given),
                         .credentials = std::move(credentials),
                         .on_event = [this](const ClientEvent& event) { events_.push_back(event); },
                         .sync = {kInterval, has_tls_files},
                         .on_endpoints = [this](Names names) { names_ = std::move(names); }})
            .value();
  }
  static etcdserverpb::MemberListResponse list_of(const Names& urls) {
    etcdserverpb::MemberListResponse list;
    list.mutable_header()->set_cluster_id(kCluster);
    for (const std::string& url : urls) list.add_members()->add_clienturls(url);
    return list;
  }
  test::FakeNetwork::Call next_question() {
    for (int step = 0; step < 1000 && !network_.has_call(); ++step) {
      executor_.advance(MemberSync::kFirstDelay);
      // A visit's channel is soon gone, so its attempt must not be answered later.
      for (const std::string& visited : network_.dialed()) refuse_dial(visited);
    }
    test::FakeNetwork::Call call = network_.take_call();
    EXPECT_EQ(call.method, "/etcdserverpb.Cluster/MemberList");
    return call;
  }
  Names learn(const etcdserverpb::MemberListResponse& list) {
    next_question().answer(list);
    executor_.run();
    return names_;
  }
  void refuse_dial(const std::string& endpoint) {
    network_.answer_dial(endpoint, not_sent());
    executor_.run();
  }
  void accept_dial(const std::string& endpoint, std::uint64_t cluster_id) {
    network_.answer_dial(endpoint);
    executor_.run();
    EXPECT_EQ(network_.stream().token, "");
    etcdserverpb::WatchResponse identity;
    identity.mutable_header()->set_cluster_id(cluster_id);
    network_.stream().reply(identity);
    executor_.run();
  }
  // Lets the visits after a round reach these learned endpoints, and no others.
  void visit(const std::set<std::string>& reachable) {
    executor_.advance(MemberSync::kVisitDelay);
    for (const std::string& visited : network_.dialed()) {
      reachable.contains(visited) ? accept_dial(visited, kCluster) : refuse_dial(visited);
    }
  }
  std::string after_failure() {
    Endpoints& endpoints = core_->endpoints();
    endpoints.failed(endpoints.current());
    return endpoints.name(endpoints.current());
  }
  // Begins a read, which finds the given endpoint "a:1" dead.
  void read_without_given() {
    network_.disconnect("a:1");
    core_->get({.key = "k"}, in(kSecond), into(read_));
    refuse_dial("a:1");
  }

  Names names_;
  int failures_ = 0;
  std::optional<Result<GetResult>> read_;
};

TEST_F(MemberSyncTest, LearnsTheVotersAfterTheGivenEndpoints) {
  open_syncing({"b:1"});
  auto list = list_of({"http://a:1", "http://b:1", "http://learner:1", "no url", "https://c:1",
                       "http://localhost:1", "http://0.0.0.0:1", "unix:///run/s", "http://a:1"});
  list.mutable_members(2)->set_islearner(true);
  list.add_members();
  EXPECT_EQ(learn(list), (Names{"b:1", "http://a:1", "https://c:1"}));
  EXPECT_EQ(network_.dialed(), Names());
  EXPECT_EQ(learn(list_of({"http://d:1"})), (Names{"b:1", "http://d:1"}));
}

TEST_F(MemberSyncTest, AClientOnTheMembersMachineLearnsLocalAddresses) {
  open_syncing({"127.0.0.1:1"});
  const Names both{"127.0.0.1:1", "http://localhost:2"};
  EXPECT_EQ(learn(list_of({"http://localhost:2"})), Names{"127.0.0.1:1"}) << "it may be a tunnel";
  EXPECT_EQ(learn(list_of({"http://127.0.0.1:1", "http://localhost:2"})), both);
  EXPECT_EQ(learn(list_of({"http://localhost:2"})), both);
}

TEST_F(MemberSyncTest, AClientWithTlsLearnsNoAddressWithoutIt) {
  const auto list = list_of({"http://b:1", "https://c:1"});
  open_syncing({"https://a:1"});
  EXPECT_EQ(learn(list), (Names{"https://a:1", "https://c:1"}));
  open_syncing({"a:1"}, /*has_tls_files=*/true);
  EXPECT_EQ(learn(list), (Names{"a:1", "https://c:1"}));
}

TEST_F(MemberSyncTest, TheListOfEtcdsProxyIsIgnored) {
  open_syncing({"a:1"});
  auto list = list_of({"proxy:23790"});
  list.clear_header();
  EXPECT_EQ(learn(list), Names{"a:1"});
}

TEST_F(MemberSyncTest, AShortClientAsksOnlyIfItHasALease) {
  open_syncing({"a:1"});
  core_->get({.key = "k"}, in(kSecond), into(read_));
  network_.take_call().answer(etcdserverpb::RangeResponse());
  executor_.run();
  EXPECT_FALSE(network_.has_call());
  for (const std::size_t questions : {1U, 0U}) {
    core_->grant(kSecond, 0, in(kSecond), [](const auto&) {});
    network_.take_call().answer(etcdserverpb::LeaseGrantResponse());
    executor_.run();
    ASSERT_EQ(network_.calls(), questions);
    if (questions > 0) learn(list_of({"http://b:1"}));
  }
}

TEST_F(MemberSyncTest, AFailedQuestionIsSilentAndOnlyARefusalWaitsForTheInterval) {
  open_syncing({"a:1"});
  Instant began = executor_.now();
  next_question().answer(no_leader());
  next_question().answer(CallStatus{7, "etcdserver: permission denied"});
  EXPECT_LT(executor_.now() - began, kSecond);
  began = executor_.now();
  next_question();
  EXPECT_GE(executor_.now() - began, kInterval);
  EXPECT_EQ(failures_, 0);
  EXPECT_TRUE(events_.empty());
}

TEST_F(MemberSyncTest, AnIdleClientLogsInToAsk) {
  open_syncing({"a:1"}, false, {.user = "ann", .password = "p"});
  next_question().answer(CallStatus{3, "etcdserver: user name is empty"});
  executor_.run();
  etcdserverpb::AuthenticateResponse login;
  login.set_token("t");
  network_.take_call().answer(login);
  EXPECT_EQ(next_question().token, "t");
}

TEST_F(MemberSyncTest, OnlyAMemberOfTheSameClusterGetsARequestOnEachConnection) {
  open_syncing({"a:1"}, false, {.token = "t"});
  learn(list_of({"http://b:1", "http://c:1"}));
  read_without_given();
  accept_dial("http://b:1", kCluster + 1);
  EXPECT_FALSE(network_.has_call());
  accept_dial("http://c:1", kCluster);
  test::FakeNetwork::Call call = network_.take_call();
  EXPECT_EQ(call.endpoint, "http://c:1");
  EXPECT_EQ(call.token, "t");
  call.answer(etcdserverpb::RangeResponse());
  executor_.run();
  EXPECT_TRUE(read_.value());

  network_.disconnect("http://c:1");
  core_->get({.key = "k"}, in(kSecond), [](const auto&) {});
  accept_dial("http://c:1", kCluster + 1);
  EXPECT_FALSE(network_.has_call());
}

TEST_F(MemberSyncTest, AnUnreachableLearnedAddressIsNoErrorAndDoesNotCount) {
  open_syncing({"a:1"});
  learn(list_of({"http://b:1"}));
  read_without_given();
  network_.answer_dial("http://b:1", {kUnavailable, "the certificate is wrong", false});
  executor_.advance(2 * kSecond);
  EXPECT_THAT(read_.value().error().message, testing::StartsWith("a:1: "));
  for (const ClientEvent& event : events_) EXPECT_EQ(event.endpoint, "a:1");
  EXPECT_EQ(core_->endpoints().size(), 1U);
}

TEST_F(MemberSyncTest, AnIdleClientFollowsTheMembersWhenItsOwnHasGone) {
  open_syncing({"a:1"});
  learn(list_of({"http://b:1"}));
  visit({});
  network_.disconnect("a:1");
  executor_.advance(kInterval - MemberSync::kVisitDelay);
  refuse_dial("a:1");
  accept_dial("http://b:1", kCluster);
  EXPECT_EQ(learn(list_of({"http://c:1"})), (Names{"a:1", "http://c:1"}));
  EXPECT_EQ(core_->endpoints().current(), 0U);
}

TEST_F(MemberSyncTest, AFailureLeadsToTheGivenEndpointsFirstAndThenToProvenOnes) {
  open_syncing({"a:1", "b:1"});
  learn(list_of({"http://c:1", "http://d:1"}));
  EXPECT_EQ(core_->endpoints().size(), 2U);
  visit({"http://d:1"});
  EXPECT_EQ(core_->endpoints().size(), 3U);
  EXPECT_EQ(after_failure(), "b:1");
  core_->note_answer(kCluster);
  for (const char* next : {"a:1", "b:1", "http://d:1", "a:1"}) EXPECT_EQ(after_failure(), next);
}

TEST_F(MemberSyncTest, AClientReturnsToAGivenEndpointThatWorksAgain) {
  open_syncing({"a:1"});
  const auto list = list_of({"http://a:1", "http://b:1"});
  learn(list);
  read_without_given();
  accept_dial("http://b:1", kCluster);
  network_.take_call().answer(etcdserverpb::RangeResponse());
  next_question().answer(no_leader());
  executor_.run();
  EXPECT_EQ(core_->endpoints().current(), 1U);
  learn(list);
  test::FakeNetwork::Call question = next_question();
  EXPECT_EQ(question.endpoint, "a:1");
  question.answer(list);
  executor_.run();
  EXPECT_EQ(core_->endpoints().current(), 0U);
}

TEST_F(MemberSyncTest, OnlyQuestionsThatKeepFailingMoveTheClient) {
  open_syncing({"a:1", "b:1"});
  for (int failure = 0; failure < MemberSync::kFailuresUntilMove; ++failure) {
    test::FakeNetwork::Call question = next_question();
    EXPECT_EQ(question.endpoint, "a:1");
    question.answer(no_leader());
  }
  EXPECT_EQ(next_question().endpoint, "b:1");
}

TEST_F(MemberSyncTest, NewEndpointsTakeOverAWaitingCall) {
  open_syncing({"a:1"});
  learn(list_of({"http://b:1"}));
  read_without_given();
  for (const Names& wrong : {Names{}, Names{"c:1", "no port"}}) {
    EXPECT_EQ(core_->set_endpoints(wrong).error().code, Errc::invalid_argument);
  }
  EXPECT_FALSE(core_->set_endpoints({"a:1"}).value());
  EXPECT_EQ(names_, (Names{"a:1", "http://b:1"}));
  EXPECT_TRUE(core_->set_endpoints({"c:1"}).value());
  EXPECT_EQ(names_, Names{"c:1"});
  accept_dial("http://b:1", kCluster);
  EXPECT_FALSE(network_.has_call());
  network_.answer_dial("c:1");
  executor_.run();
  EXPECT_EQ(network_.take_call().endpoint, "c:1");
}

TEST_F(MemberSyncTest, NewEndpointsTakeOverRenewalsAndLetAWriteEnd) {
  open({"a:1"});
  std::optional<Result<PutResult>> put;
  core_->put({.key = "k"}, in(kSecond), into(put));
  core_->renew(7, in(kSecond), [](const auto&) {});
  executor_.run();
  ASSERT_TRUE(core_->set_endpoints({"b:1"}));
  network_.take_call().answer(etcdserverpb::PutResponse());
  executor_.run();
  EXPECT_TRUE(put.value());
  EXPECT_EQ(network_.stream().endpoint, "b:1");
  EXPECT_EQ(network_.stream().take<etcdserverpb::LeaseKeepAliveRequest>().id(), 7);
}

}  // namespace
}  // namespace conclave::client
