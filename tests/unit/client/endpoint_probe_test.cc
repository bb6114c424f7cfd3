#include "conclave/client/core/endpoint_probe.h"

#include <map>

#include <gtest/gtest.h>

#include "conclave/api/rpc.pb.h"

#include "tests/unit/client/core_fixture.h"

namespace conclave::client {
namespace {

class EndpointProbeTest : public CoreFixture {
 protected:
  static constexpr std::uint64_t kOurCluster = 7;

  struct Member {
    int answer_ms = 0;
    CallStatus status{};
    std::uint64_t cluster_id = kOurCluster;
    std::uint64_t leader = 2;  // its own id is 1
    CallStatus refusal_of_status{};
  };

  // Returns the endpoint that got the write.
  std::string write_once() {
    core_->put({.key = "k"}, in(5 * kSecond),
               [](const Result<PutResult>& put) { EXPECT_TRUE(put); });
    executor_.run();
    auto call = network_.take_call();
    etcdserverpb::PutResponse reply;
    reply.mutable_header()->set_cluster_id(kOurCluster);
    call.answer(reply);
    executor_.run();
    return call.endpoint;
  }

  // Makes the client busy, and answers its probes as these members.
  void probe_round(const std::map<std::string, Member>& members) {
    for (int i = 0; i < EndpointProbe::kBusyWrites; ++i) write_once();
    ASSERT_EQ(network_.calls(), members.size());
    for (int ms = 0; ms < 200; ++ms) {
      while (network_.has_call()) {
        auto call = network_.take_call();
        const Member& member = members.at(call.endpoint);
        executor_.run_at(in(std::chrono::milliseconds(member.answer_ms)), [call, member]() mutable {
          // A list of members begins with the same header.
          etcdserverpb::StatusResponse reply;
          reply.mutable_header()->set_cluster_id(member.cluster_id);
          reply.mutable_header()->set_member_id(1);
          reply.set_leader(member.leader);
          const bool is_status = call.method.ends_with("/Status");
          call.answer(is_status ? member.refusal_of_status : member.status,
                      reply.SerializeAsString());
        });
      }
      executor_.advance(std::chrono::milliseconds(1));
    }
  }

  std::unique_ptr<WatchHandle> watch_key() {
    auto watch = core_->watch({.key = "k"}, [](const WatchNotice&) {});
    executor_.run();
    etcdserverpb::WatchResponse created;
    created.set_created(true);
    created.set_watch_id(
        network_.stream().take<etcdserverpb::WatchRequest>().create_request().watch_id());
    created.mutable_header()->set_revision(40);
    network_.stream().reply(created);
    executor_.run();
    return watch;
  }

  // Lets the watches' stream grow old, on a server of this version.
  void age_stream(const char* version) {
    executor_.advance(4 * kSecond);
    etcdserverpb::StatusResponse status;
    status.set_version(version);
    network_.take_call().answer(status);
    executor_.advance(61 * kSecond);
    network_.stream().received.clear();
  }

  void answer_progress(std::int64_t revision) {
    EXPECT_TRUE(network_.stream().take<etcdserverpb::WatchRequest>().has_progress_request());
    etcdserverpb::WatchResponse progress;
    progress.set_watch_id(-1);
    progress.mutable_header()->set_revision(revision);
    network_.stream().reply(progress);
  }
};

TEST_F(EndpointProbeTest, ABusyWriterMovesToTheQuickestMemberWithoutARetry) {
  open({"a:1", "b:1", "c:1"});
  probe_round({{"a:1", {6}}, {"b:1", {4}}, {"c:1", {2}}});
  EXPECT_EQ(write_once(), "c:1");
  EXPECT_EQ(core_->counters().retries, 0U);
}

TEST_F(EndpointProbeTest, TheLeaderWinsUnlessAFollowerIsMuchNearer) {
  open({"follower:1", "leader:1"});
  probe_round({{"follower:1", {5}}, {"leader:1", {.answer_ms = 6, .leader = 1}}});
  EXPECT_EQ(write_once(), "leader:1");
  executor_.advance(EndpointProbe::kPause);
  probe_round({{"follower:1", {1}}, {"leader:1", {.answer_ms = 6, .leader = 1}}});
  EXPECT_EQ(write_once(), "follower:1");
}

TEST_F(EndpointProbeTest, AMemberWithoutALeaderIsUnfitButASecretStatusIsNot) {
  open({"a:1", "b:1", "c:1"});
  const CallStatus denied{7, "etcdserver: permission denied"};
  probe_round({{"a:1", {9}},
               {"b:1", {.answer_ms = 1, .leader = 0}},
               {"c:1", {.answer_ms = 3, .refusal_of_status = denied}}});
  EXPECT_EQ(write_once(), "c:1");
}

TEST_F(EndpointProbeTest, ASmallGainMovesNobody) {
  open({"a:1", "b:1"});
  probe_round({{"a:1", {10}}, {"b:1", {9}}});
  EXPECT_EQ(write_once(), "a:1");
}

TEST_F(EndpointProbeTest, AQuickRefusalOrAnotherClusterDoesNotCount) {
  open({"a:1", "b:1", "c:1"});
  probe_round({{"a:1", {6}}, {"b:1", {1, no_leader()}}, {"c:1", {1, {}, kOurCluster + 1}}});
  EXPECT_EQ(write_once(), "a:1");
}

TEST_F(EndpointProbeTest, AProxyThatRefusesTheProbeIsNotLeft) {
  open({"a:1", "b:1"});
  probe_round({{"a:1", {1, {12, "not implemented"}}}, {"b:1", {2}}});
  EXPECT_EQ(write_once(), "a:1");
}

TEST_F(EndpointProbeTest, ItFollowsAChangeOfTheLeaderAfterAPause) {
  open({"a:1", "b:1"});
  probe_round({{"a:1", {4}}, {"b:1", {2}}});
  for (int i = 0; i < 100; ++i) write_once();
  EXPECT_FALSE(network_.has_call());
  executor_.advance(EndpointProbe::kPause);
  probe_round({{"a:1", {2}}, {"b:1", {4}}});
  EXPECT_EQ(write_once(), "a:1");
}

TEST_F(EndpointProbeTest, ItAvoidsAMemberThatHasFailedItsWrites) {
  open({"a:1", "b:1"});
  core_->put({.key = "k"}, in(kSecond), [](const Result<PutResult>& put) { EXPECT_FALSE(put); });
  executor_.run();
  network_.take_call().answer(lost());
  executor_.run();
  for (const Duration pause : {EndpointProbe::kPause, EndpointProbe::kAvoidTime}) {
    probe_round({{"a:1", {2}}, {"b:1", {4}}});
    EXPECT_EQ(write_once(), "b:1");
    executor_.advance(pause);
  }
  probe_round({{"a:1", {2}}, {"b:1", {4}}});
  EXPECT_EQ(write_once(), "a:1");
  EXPECT_EQ(network_.abandoned("b:1"), 1);
}

TEST_F(EndpointProbeTest, ATokenThatHasExpiredOnAnotherMemberIsReplaced) {
  open({"a:1", "b:1"}, {.user = "me", .password = "secret", .token = "old"});
  for (int i = 0; i < EndpointProbe::kBusyWrites; ++i) write_once();
  network_.take_call();
  network_.take_call().answer(CallStatus{16, "etcdserver: invalid auth token"});
  executor_.run();
  EXPECT_TRUE(network_.take_call().method.ends_with("/Authenticate"));
  EXPECT_EQ(core_->caller().token(), "old") << "it serves until there is a new one";
}

TEST_F(EndpointProbeTest, AQuietClientSendsNoProbe) {
  open({"a:1", "b:1"});
  for (int i = 0; i < 100; ++i) {
    EXPECT_EQ(write_once(), "a:1");
    ASSERT_FALSE(network_.has_call());
    executor_.advance(kSecond);
  }
}

TEST_F(EndpointProbeTest, AYoungWatchMovesAlongAndMissesNoRevision) {
  open({"a:1", "b:1"});
  const auto watch = watch_key();
  probe_round({{"a:1", {4}}, {"b:1", {2}}});
  EXPECT_EQ(network_.stream().endpoint, "b:1");
  EXPECT_EQ(network_.stream().take<etcdserverpb::WatchRequest>().create_request().start_revision(),
            41);
}

TEST_F(EndpointProbeTest, NothingMovesIfAWatchsRevisionMayBeCompacted) {
  open({"a:1", "b:1"});
  const auto watch = watch_key();
  age_stream("3.4.23");
  probe_round({{"a:1", {4}}, {"b:1", {2}}});
  EXPECT_EQ(write_once(), "a:1");
  EXPECT_EQ(network_.stream().endpoint, "a:1");
}

TEST_F(EndpointProbeTest, AnOldWatchMovesAlongFromThePresentRevision) {
  open({"a:1", "b:1"});
  const auto watch = watch_key();
  age_stream("3.7.0");
  executor_.run_at(in(std::chrono::milliseconds(4)), [this] { answer_progress(90); });
  probe_round({{"a:1", {4}}, {"b:1", {2}}});
  EXPECT_EQ(write_once(), "b:1");
  EXPECT_EQ(network_.stream().endpoint, "b:1");
  EXPECT_EQ(network_.stream().take<etcdserverpb::WatchRequest>().create_request().start_revision(),
            91);
}

TEST_F(EndpointProbeTest, AWatchLeavesARemovedEndpointFromThePresentRevision) {
  open({"a:1"});
  const auto watch = watch_key();
  age_stream("3.7.0");
  ASSERT_TRUE(core_->set_endpoints({"b:1"}));
  answer_progress(90);
  executor_.run();
  EXPECT_EQ(network_.abandoned("a:1"), 1);
  EXPECT_EQ(network_.stream().endpoint, "b:1");
  EXPECT_EQ(network_.stream().take<etcdserverpb::WatchRequest>().create_request().start_revision(),
            91);
}

TEST_F(EndpointProbeTest, APlainWatchStaysAtARemovedEndpointThatNeverTellsItsProgress) {
  open({"a:1"});
  const auto watch = watch_key();
  age_stream("3.4.23");
  ASSERT_TRUE(core_->set_endpoints({"b:1"}));
  executor_.advance(std::chrono::milliseconds(400));
  EXPECT_EQ(network_.stream().endpoint, "a:1");
}

TEST_F(EndpointProbeTest, AWatchLeavesARemovedEndpointThatHangs) {
  open({"a:1"});
  const auto watch = watch_key();
  ASSERT_TRUE(core_->set_endpoints({"b:1"}));
  executor_.advance(std::chrono::milliseconds(400));
  EXPECT_EQ(network_.stream().endpoint, "b:1");
  EXPECT_EQ(network_.stream().take<etcdserverpb::WatchRequest>().create_request().start_revision(),
            41);
}

TEST_F(EndpointProbeTest, AConnectionThatTheClientHasLeftIsNotCalledBroken) {
  open({"a:1", "b:1"});
  network_.require_dials();
  probe_round({{"a:1", {4}}, {"b:1", {2}}});
  ASSERT_EQ(write_once(), "b:1");
  network_.disconnect("b:1");
  core_->get({.key = "k"}, in(5 * kSecond), [](const Result<GetResult>&) {});
  executor_.advance(2 * Dialer::kStagger);
  ASSERT_EQ(network_.dialed(), (std::vector<std::string>{"b:1", "a:1"}));
  std::vector<std::string> broken;
  for (const ClientEvent& event : events_) {
    if (event.kind == ClientEvent::Kind::disconnected) broken.push_back(event.endpoint);
  }
  EXPECT_EQ(broken, std::vector<std::string>{"b:1"});
}

TEST_F(EndpointProbeTest, AWatchFollowsAClientThatAFailedCallHasMoved) {
  open({"a:1", "b:1"});
  const auto watch = watch_key();
  age_stream("3.7.0");
  core_->endpoints().failed(0);
  executor_.advance(4 * kSecond);
  answer_progress(90);
  executor_.run();
  EXPECT_EQ(network_.stream().endpoint, "b:1");
}

}  // namespace
}  // namespace conclave::client
