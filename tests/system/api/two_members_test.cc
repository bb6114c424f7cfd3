// The requests that a learner answers, transfers of leadership, and the answers without a leader.
#include <chrono>
#include <future>
#include <iterator>
#include <memory>
#include <string>
#include <vector>

#include <gmock/gmock.h>

#include "tests/system/api/api_fixture.h"

namespace conclave::test {
namespace {

namespace pb = etcdserverpb;

const char* const kTimedOut = "UNAVAILABLE etcdserver: request timed out";
const char* const kNoLeader = "UNAVAILABLE etcdserver: no leader";

const char* const kRefusedByLearners[] = {
    "etcdserverpb.KV/Range",
    "etcdserverpb.KV/Put",
    "etcdserverpb.KV/DeleteRange",
    "etcdserverpb.KV/Txn",
    "etcdserverpb.KV/Compact",
    "etcdserverpb.Lease/LeaseGrant",
    "etcdserverpb.Lease/LeaseRevoke",
    "etcdserverpb.Lease/LeaseTimeToLive",
    "etcdserverpb.Lease/LeaseLeases",
    "etcdserverpb.Cluster/MemberAdd",
    "etcdserverpb.Cluster/MemberRemove",
    "etcdserverpb.Cluster/MemberUpdate",
    "etcdserverpb.Cluster/MemberList",
    "etcdserverpb.Cluster/MemberPromote",
    "etcdserverpb.Maintenance/Alarm",
    "etcdserverpb.Maintenance/Defragment",
    "etcdserverpb.Maintenance/Hash",
    "etcdserverpb.Maintenance/HashKV",
    "etcdserverpb.Maintenance/MoveLeader",
    "etcdserverpb.Auth/Authenticate",
    "v3lockpb.Lock/Lock",
    "v3lockpb.Lock/Unlock",
    "v3electionpb.Election/Campaign",
    "v3electionpb.Election/Leader",
    "grpc.health.v1.Health/Check",
};

const char* const kUnknownTo3_4[] = {
    "etcdserverpb.Maintenance/Downgrade",
    "etcdserverpb.Auth/AuthStatus",
};

// The context of a client that prefers a refusal to waiting for a leader.
std::unique_ptr<grpc::ClientContext> wanting_a_leader() {
  auto context = std::make_unique<grpc::ClientContext>();
  context->set_deadline(std::chrono::system_clock::now() + std::chrono::seconds(30));
  context->AddMetadata("hasleader", "true");
  return context;
}

}  // namespace

// The case's server leads; another one has joined it as a learner.
class TwoMembersTest : public ApiTest {
 protected:
  void SetUp() override {
    ApiTest::SetUp();
    if (IsSkipped()) return;
    use_fresh_server();
    const std::string url = "http://127.0.0.1:" + std::to_string(free_port());
    pb::MemberAddRequest request;
    request.add_peerurls(url);
    request.set_islearner(true);
    std::string reply;
    ASSERT_EQ(ask(server(), "Cluster/MemberAdd", request, &reply), "OK ");
    pb::MemberAddResponse added;
    ASSERT_TRUE(added.ParseFromString(reply));
    joiner_id_ = added.member().id();
    joiner_ = std::make_unique<ServerProcess>(server(), url);
  }

  static std::string ask(const ServerProcess& member, const std::string& method,
                         const google::protobuf::Message& request, std::string* reply = nullptr) {
    return Renderer()(
        call_raw(member.channel(), "/etcdserverpb." + method, request.SerializeAsString(), reply));
  }
  static pb::StatusResponse status_of(const ServerProcess& member) {
    pb::StatusResponse status;
    EXPECT_TRUE(Calls(member.channel()).call(pb::StatusRequest(), status).ok());
    return status;
  }
  // Promotes the learner, and waits until it knows that both members vote.
  void promote() {
    pb::MemberPromoteRequest promotion;
    promotion.set_id(joiner_id_);
    std::string said;
    ASSERT_TRUE(wait_until([&] {
      return (said = ask(server(), "Cluster/MemberPromote", promotion)) == "OK ";
    })) << said;
    pb::RangeRequest read;
    read.set_key("any");
    ASSERT_TRUE(wait_until([&] { return ask(*joiner_, "KV/Range", read) == "OK "; }));
  }
  std::string move_leader(const ServerProcess& at, std::string* reply = nullptr) {
    pb::MoveLeaderRequest request;
    request.set_targetid(joiner_id_);
    return ask(at, "Maintenance/MoveLeader", request, reply);
  }

  std::uint64_t joiner_id_ = 0;
  std::unique_ptr<ServerProcess> joiner_;
};
CONCLAVE_ON_EVERY_SERVER(TwoMembersTest);

TEST_P(TwoMembersTest, ALearnerServesSerializableReadsItsStatusAndSnapshots) {
  put("key: 'a' value: '1'");
  Calls learner(joiner_->channel());
  pb::RangeResponse range;
  EXPECT_TRUE(wait_until([&] {
    return learner.call(parse<pb::RangeRequest>("key: 'a' serializable: true"), range).ok() &&
           range.count() == 1;
  }));
  EXPECT_TRUE(status_of(*joiner_).islearner());
  EXPECT_FALSE(status_of(server()).islearner());
  const auto stub = pb::Maintenance::NewStub(joiner_->channel());
  grpc::ClientContext context;
  const auto stream = stub->Snapshot(&context, pb::SnapshotRequest());
  std::size_t bytes = 0;
  for (pb::SnapshotResponse piece; stream->Read(&piece);) bytes += piece.blob().size();
  const bool saved = stream->Finish().ok() && bytes > 0;
  EXPECT_EQ(saved ? "saved" : "refused",
            by_version("saved", "refused", "3.5 began to take snapshots of learners"));
}

TEST_P(TwoMembersTest, ALearnerRefusesEverythingElse) {
  const std::string refusal =
      by_version("FAILED_PRECONDITION", "UNAVAILABLE", "3.5 began to tell it from a failure") +
      " etcdserver: rpc not supported for learner";
  std::vector<std::string> refused(std::begin(kRefusedByLearners), std::end(kRefusedByLearners));
  if (GetParam() != ServerKind::etcd_3_4) {
    refused.insert(refused.end(), std::begin(kUnknownTo3_4), std::end(kUnknownTo3_4));
  }
  for (const std::string& method : refused) {
    EXPECT_EQ(Renderer()(call_raw(joiner_->channel(), "/" + method, "")), refusal) << method;
  }
  for (const char* method : {"/etcdserverpb.Watch/Watch", "/etcdserverpb.Lease/LeaseKeepAlive",
                             "/v3electionpb.Election/Observe", "/grpc.health.v1.Health/Watch"}) {
    EXPECT_EQ(Renderer()(stream_raw(joiner_->channel(), method, "")), refusal) << method;
  }
  if (GetParam() != ServerKind::etcd_3_4) {
    const std::string read =
        parse<pb::RangeRequest>("key: 'a' serializable: true").SerializeAsString();
    EXPECT_EQ(Renderer()(stream_raw(joiner_->channel(), "/etcdserverpb.KV/RangeStream", read)),
              refusal);
  }
  EXPECT_EQ(move_leader(server()), "FAILED_PRECONDITION etcdserver: bad leader transferee");
}

TEST_P(TwoMembersTest, OnlyTheLeaderMovesTheLeadershipAndAnswersWithoutAHeader) {
  promote();
  EXPECT_EQ(move_leader(*joiner_), "FAILED_PRECONDITION etcdserver: not leader");
  std::string reply;
  EXPECT_EQ(move_leader(server(), &reply), "OK ");
  pb::MoveLeaderResponse moved;
  EXPECT_TRUE(moved.ParseFromString(reply));
  EXPECT_FALSE(moved.has_header());
  EXPECT_EQ(status_of(server()).leader(), joiner_id_);
}

// etcd reports this only to clients whose own deadline has passed.
TEST_P(TwoMembersTest, AFailedLeadershipTransferHasItsOwnTimeoutError) {
  if (is_etcd()) return;
  promote();
  joiner_->pause();
  EXPECT_EQ(move_leader(server()),
            "UNKNOWN etcdserver: request timed out, leader transfer took too long");
}

TEST_P(TwoMembersTest, WithoutAMajorityCallsTimeOutOrReportNoLeader) {
  promote();
  const auto watches = pb::Watch::NewStub(server().channel());
  const auto watching = wanting_a_leader();
  const auto watch = watches->Watch(watching.get());
  pb::WatchResponse response;
  ASSERT_TRUE(watch->Write(parse<pb::WatchRequest>("create_request { key: 'a' }")) &&
              watch->Read(&response));
  joiner_.reset();
  auto reading = std::async(std::launch::async, [this] { return range("key: 'a'"); });
  EXPECT_EQ(put("key: 'a'"), kTimedOut);
  EXPECT_EQ(reading.get(), kTimedOut);

  pb::RangeResponse read;
  EXPECT_EQ(
      Renderer()(pb::KV::NewStub(server().channel())
                     ->Range(wanting_a_leader().get(), parse<pb::RangeRequest>("key: 'a'"), &read)),
      kNoLeader);
  EXPECT_FALSE(watch->Read(&response));
  EXPECT_EQ(Renderer()(watch->Finish()), kNoLeader);
  EXPECT_THAT(status_of(server()).errors(), ::testing::ElementsAre("etcdserver: no leader"));
  EXPECT_EQ(range("key: 'a' serializable: true"), "@1 count=0");
}

}  // namespace conclave::test
