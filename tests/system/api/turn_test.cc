// The lock and election services, and ranges in parts.
#include <chrono>
#include <future>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "conclave/api/election.grpc.pb.h"
#include "conclave/api/lock.grpc.pb.h"

#include "tests/system/api/api_fixture.h"

namespace conclave::test {

using std::chrono::seconds;

class TurnTest : public ApiTest {
 protected:
  void SetUp() override {
    ApiTest::SetUp();
    if (IsSkipped()) return;
    locks_ = v3lockpb::Lock::NewStub(server().channel());
    elections_ = v3electionpb::Election::NewStub(server().channel());
    for (const char* lease : {"ID: 5 TTL: 100", "ID: 6 TTL: 100", "ID: 7 TTL: 100"}) grant(lease);
  }

  // "@3 key", or the refusal.
  std::string lock(std::string_view request, seconds patience = seconds(20)) {
    return call<v3lockpb::LockRequest, v3lockpb::LockResponse>(
        request, patience,
        [&](auto* context, const auto& sent, auto* response) {
          return locks_->Lock(context, sent, response);
        },
        [](const auto& response) { return " " + response.key(); });
  }
  std::future<std::string> lock_later(const std::string& request, const std::string& key) {
    auto waiting = std::async(std::launch::async, [this, request] { return lock(request); });
    await(key, true);
    return waiting;
  }
  std::string unlock(std::string_view request) {
    return call<v3lockpb::UnlockRequest, v3lockpb::UnlockResponse>(
        request, seconds(20),
        [&](auto* context, const auto& sent, auto* response) {
          return locks_->Unlock(context, sent, response);
        },
        [](const auto&) { return ""; });
  }
  // "@3 key rev lease", the latter two relative.
  std::string campaign(std::string_view request) {
    return call<v3electionpb::CampaignRequest, v3electionpb::CampaignResponse>(
        request, seconds(20),
        [&](auto* context, const auto& sent, auto* response) {
          return elections_->Campaign(context, sent, response);
        },
        [this](const auto& response) {
          const v3electionpb::LeaderKey& leader = response.leader();
          return " " + leader.name() + " " + leader.key() + " " +
                 std::to_string(leader.rev() - base()) + " " + std::to_string(leader.lease());
        });
  }
  std::string leader(std::string_view request) {
    return call<v3electionpb::LeaderRequest, v3electionpb::LeaderResponse>(
        request, seconds(20),
        [&](auto* context, const auto& sent, auto* response) {
          return elections_->Leader(context, sent, response);
        },
        [](const auto& response) {
          return " " + response.kv().key() + "=" + response.kv().value();
        });
  }
  std::string proclaim(std::string_view request) {
    return call<v3electionpb::ProclaimRequest, v3electionpb::ProclaimResponse>(
        request, seconds(20),
        [&](auto* context, const auto& sent, auto* response) {
          return elections_->Proclaim(context, sent, response);
        },
        [](const auto&) { return ""; });
  }
  std::string resign(std::string_view request) {
    return call<v3electionpb::ResignRequest, v3electionpb::ResignResponse>(
        request, seconds(20),
        [&](auto* context, const auto& sent, auto* response) {
          return elections_->Resign(context, sent, response);
        },
        [](const auto&) { return ""; });
  }

  // Waits until a key exists, or does not.
  void await(const std::string& key, bool exists) {
    etcdserverpb::RangeRequest request;
    request.set_key(key);
    for (int i = 0; i < 2000; ++i) {
      etcdserverpb::RangeResponse response;
      ASSERT_TRUE(calls().call(request, response).ok());
      if ((response.count() > 0) == exists) return;
      std::this_thread::sleep_for(std::chrono::milliseconds(10));
    }
    FAIL() << key << (exists ? " did not come" : " did not go");
  }

  // The parts of a streamed range as one response, and how many there were.
  std::string stream(std::string_view request, int* parts = nullptr) {
    const auto stub = etcdserverpb::KV::NewStub(server().channel());
    grpc::ClientContext context;
    const auto reader = stub->RangeStream(&context, parse<etcdserverpb::RangeRequest>(request));
    etcdserverpb::RangeResponse whole;
    etcdserverpb::RangeStreamResponse part;
    int count = 0;
    for (; reader->Read(&part); ++count) whole.MergeFrom(part.range_response());
    if (parts != nullptr) *parts = count;
    const grpc::Status status = reader->Finish();
    const Renderer render(base());
    return status.ok() ? render(whole) : render(status);
  }

  std::unique_ptr<v3electionpb::Election::Stub> elections_;

 private:
  template <class Request, class Response, class Send, class Show>
  std::string call(std::string_view text, seconds patience, Send send, Show show) {
    grpc::ClientContext context;
    context.set_deadline(std::chrono::system_clock::now() + patience);
    Response response;
    const grpc::Status status = send(&context, parse<Request>(text), &response);
    if (!status.ok()) return Renderer(base())(status);
    return "@" + std::to_string(response.header().revision() - base()) + show(response);
  }

  std::unique_ptr<v3lockpb::Lock::Stub> locks_;
};
CONCLAVE_ON_EVERY_SERVER(TurnTest);

namespace {
const char* const kWrittenAgain = "the cancellation of an earlier call must not remove the key";
const char* const kNoLease = "UNKNOWN etcdserver: requested lease not found";
}  // namespace

TEST_P(TurnTest, ALockHasAKeyWithItsLease) {
  EXPECT_EQ(lock("name: 'a' lease: 5"), "@1 a/5");
  EXPECT_EQ(lock("name: 'a' lease: 5"), by_server("@2 a/5", "@1 a/5", kWrittenAgain));
  EXPECT_EQ(lock("name: 'a' lease: 99"), kNoLease);
  EXPECT_EQ(range("key: 'a/5' keys_only: true").substr(0, 2), by_server("@2", "@1", kWrittenAgain));
  unlock("key: 'a/5'");
  EXPECT_EQ(range("key: 'a' range_end: 'b' count_only: true").substr(3), "count=0");
  EXPECT_EQ(unlock(""), "UNKNOWN etcdserver: key is not provided");
}

TEST_P(TurnTest, AWaiterComesWhenTheOneAheadHasLeft) {
  EXPECT_EQ(lock("name: 'a' lease: 5"), "@1 a/5");
  auto second = lock_later("name: 'a' lease: 6", "a/6");
  EXPECT_EQ(unlock("key: 'a/5'"), "@3");
  EXPECT_EQ(second.get(), "@3 a/6");
}

TEST_P(TurnTest, AWaiterThatLosesItsLeaseIsTold) {
  EXPECT_EQ(lock("name: 'a' lease: 5"), "@1 a/5");
  auto second = lock_later("name: 'a' lease: 6", "a/6");
  revoke("ID: 6");
  if (is_etcd()) unlock("key: 'a/5'");  // only then it looks
  EXPECT_EQ(second.get(), by_version("UNKNOWN mutex: session is expired", "@4 a/6",
                                     "3.5 began to look whether the key is still there"));
}

TEST_P(TurnTest, AWaiterThatGivesUpLeavesNoKey) {
  EXPECT_EQ(lock("name: 'a' lease: 5"), "@1 a/5");
  // The text after the status depends on which side notices the deadline first.
  const std::string answer = lock("name: 'a' lease: 6", seconds(1));
  // If etcd 3.4 notices it first, the status is UNKNOWN.
  EXPECT_TRUE(answer.starts_with("DEADLINE_EXCEEDED ") ||
              (is_etcd() && answer == "UNKNOWN context deadline exceeded"))
      << answer;
  await("a/6", false);
}

TEST_P(TurnTest, KeysOfDeeperNamesAreWaitedFor) {
  put("key: 'a/b/c'");
  auto first = lock_later("name: 'a' lease: 5", "a/5");
  del("key: 'a/b/c'");
  EXPECT_EQ(first.get(), "@3 a/5");
}

TEST_P(TurnTest, AnElectionHasOneLeader) {
  EXPECT_EQ(leader("name: 'e'"), "UNKNOWN election: no leader");
  EXPECT_EQ(campaign("name: 'e' lease: 5 value: 'x'"), "@1 e e/5 1 5");
  EXPECT_EQ(leader("name: 'e'"), "@1 e/5=x");
  auto second =
      std::async(std::launch::async, [this] { return campaign("name: 'e' lease: 6 value: 'y'"); });
  await("e/6", true);
  const std::string mine = "leader { name: 'e' key: 'e/5' rev: $1 lease: 5 } ";
  EXPECT_EQ(proclaim(mine + "value: 'z'"), "@3");
  EXPECT_EQ(leader("name: 'e'"), "@3 e/5=z");
  EXPECT_EQ(resign("leader { name: 'e' key: 'e/5' rev: $2 lease: 5 }"), "@3");
  EXPECT_EQ(resign(mine), "@4");
  EXPECT_EQ(second.get().substr(2), " e e/6 2 6");
  EXPECT_EQ(proclaim(mine), "UNKNOWN election: not leader");
  const std::string missing = "UNKNOWN \"leader\" field must be provided";
  EXPECT_EQ(proclaim(""), missing);
  EXPECT_EQ(resign(""), missing);
}

TEST_P(TurnTest, AnObserverHearsOfEachLeaderAndWhatHeProclaims) {
  grpc::ClientContext context;
  context.set_deadline(std::chrono::system_clock::now() + seconds(20));
  const auto observer =
      elections_->Observe(&context, parse<v3electionpb::LeaderRequest>("name: 'e'"));
  const auto next = [&] {
    v3electionpb::LeaderResponse response;
    if (!observer->Read(&response)) return std::string("the end");
    return response.kv().key() + "=" + response.kv().value();
  };
  campaign("name: 'e' lease: 5 value: 'x'");
  EXPECT_EQ(next(), "e/5=x");
  put("key: 'e/5' value: 'y' lease: 5");
  EXPECT_EQ(next(), "e/5=y");
  put("key: 'e/6' value: 'z' lease: 6");
  del("key: 'e/5'");
  EXPECT_EQ(next(), "e/6=z");
  context.TryCancel();
}

TEST_P(TurnTest, ARangeComesInParts) {
  if (GetParam() == ServerKind::etcd_3_4) GTEST_SKIP() << "etcd has this call since 3.7";
  const std::string value(2000, 'v');
  for (int i = 100; i < 900; ++i) {
    put("key: 'k" + std::to_string(i) + "' value: '" + value + "'");
  }
  for (const char* options : {"", "limit: 700", "limit: 800", "limit: 3", "count_only: true",
                              "keys_only: true", "revision: $400", "sort_order: ASCEND"}) {
    const std::string request = "key: 'k' range_end: 'l' " + std::string(options);
    EXPECT_EQ(stream(request), range(request)) << options;
  }
  int parts = 0;
  stream("key: 'k' range_end: 'l'", &parts);
  EXPECT_GT(parts, 1);
  const std::string large(100'000, 'v');
  for (int i = 10; i < 22; ++i) put("key: 'm" + std::to_string(i) + "' value: '" + large + "'");
  stream("key: 'm' range_end: 'n'", &parts);
  EXPECT_GT(parts, 1) << "also the first part has to be small";
}

TEST_P(TurnTest, SomeRangesHaveNoParts) {
  if (GetParam() == ServerKind::etcd_3_4) GTEST_SKIP() << "etcd has this call since 3.7";
  put("key: 'a'");
  EXPECT_EQ(stream("key: 'a' sort_order: DESCEND"),
            "UNIMPLEMENTED RangeStream does not support custom sort orders");
  EXPECT_EQ(stream("key: 'a' sort_order: ASCEND sort_target: MOD"),
            "UNIMPLEMENTED RangeStream does not support custom sort orders");
  EXPECT_EQ(stream("key: 'a' min_mod_revision: 1"),
            "UNIMPLEMENTED RangeStream does not support revision filters");
  EXPECT_EQ(stream(""), "INVALID_ARGUMENT etcdserver: key is not provided");
  EXPECT_EQ(stream("key: 'a' revision: $9"),
            "OUT_OF_RANGE etcdserver: mvcc: required revision is a future revision");
}

}  // namespace conclave::test
