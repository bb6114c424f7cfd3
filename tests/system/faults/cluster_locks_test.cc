// Clients of the lock service, while the members that they wait at are killed, stopped and paused.

#include <atomic>
#include <chrono>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include <grpcpp/grpcpp.h>
#include <gtest/gtest.h>

#include "conclave/api/lock.grpc.pb.h"
#include "conclave/base/bytes.h"

#include "tests/system/faults/cluster_rounds.h"

namespace conclave::test {
namespace {

using namespace std::chrono_literals;

constexpr const char* kQueue = "called/";

// Takes the lock again and again. It asks one member after another; while it keeps its lease, it
// keeps its place in the queue. An impatient one gives up after a while, with its lease.
class Contender {
 public:
  Contender(const std::vector<std::string>& endpoints, std::atomic<int>& inside, bool is_patient)
      : client_(*Client::connect({.endpoints = endpoints})),
        inside_(inside),
        is_patient_(is_patient) {
    grpc::ChannelArguments arguments;
    arguments.SetInt(GRPC_ARG_MAX_RECONNECT_BACKOFF_MS, 500);
    for (const std::string& endpoint : endpoints) {
      members_.push_back(v3lockpb::Lock::NewStub(
          grpc::CreateCustomChannel(endpoint, grpc::InsecureChannelCredentials(), arguments)));
    }
    thread_ = std::jthread([this](const std::stop_token& stop) {
      while (!stop.stop_requested()) take_turn(stop);
      end_session();
    });
  }

  int turns() const { return turns_; }
  bool is_patient() const { return is_patient_; }

 private:
  void take_turn(const std::stop_token& stop) {
    if (lease_ == 0) {
      const auto lease = client_.grant(300s, 0, {.timeout = 30s});
      if (!lease) return;
      lease_ = lease->id;
    }
    v3lockpb::UnlockRequest unlock;
    if (!lock(stop, *unlock.mutable_key())) return end_session();
    EXPECT_EQ(inside_.fetch_add(1), 0) << "two have the lock";
    std::this_thread::sleep_for(2ms);
    inside_.fetch_sub(1);
    ++turns_;
    grpc::ClientContext context;
    context.set_deadline(std::chrono::system_clock::now() + 1s);
    v3lockpb::UnlockResponse unlocked;
    // One whose outcome is unknown may still be carried out, and would end a later turn.
    if (!member().Unlock(&context, unlock, &unlocked).ok()) end_session();
  }

  bool lock(const std::stop_token& stop, std::string& key) {
    v3lockpb::LockRequest request;
    request.set_name("called");
    request.set_lease(lease_);
    while (!stop.stop_requested()) {
      grpc::ClientContext context;
      context.set_deadline(std::chrono::system_clock::now() + (is_patient_ ? 1000ms : 50ms));
      v3lockpb::LockResponse response;
      const grpc::Status status = member().Lock(&context, request, &response);
      key = response.key();
      if (status.ok()) return true;
      if (!is_patient_) return false;
      std::this_thread::sleep_for(10ms);
    }
    return false;
  }

  void end_session() {
    const auto is_over = [this] {
      const auto revoked = client_.revoke(lease_, {.timeout = 10s});
      return revoked || revoked.error().code == Errc::not_found;
    };
    EXPECT_TRUE(lease_ == 0 || wait_until(is_over, 60s));
    lease_ = 0;
  }

  v3lockpb::Lock::Stub& member() { return *members_[next_member_++ % members_.size()]; }

  Client client_;
  std::atomic<int>& inside_;
  const bool is_patient_;
  std::vector<std::unique_ptr<v3lockpb::Lock::Stub>> members_;
  std::size_t next_member_ = 0;
  LeaseId lease_ = 0;
  std::atomic<int> turns_ = 0;
  std::jthread thread_;
};

std::int64_t keys_in_queue(Client& client) {
  const auto got = client.get(Get{.key = kQueue, .range_end = prefix_end(kQueue)});
  return got ? static_cast<std::int64_t>(got->kvs.size()) : -1;
}

TEST(ClusterLocks, OneHolderAtATimeAndNobodyWaitsForEver) {
  ConclaveCluster cluster(3);
  ASSERT_TRUE(cluster.wait_until_ready());
  std::atomic<int> inside = 0;
  std::vector<std::unique_ptr<Contender>> contenders;
  for (int i = 0; i < 8; ++i) {
    contenders.push_back(std::make_unique<Contender>(cluster.endpoints(), inside, i % 4 != 3));
  }
  const auto expect_turns = [&](const std::string& after) {
    std::vector<int> before;
    for (const auto& contender : contenders) before.push_back(contender->turns());
    for (std::size_t i = 0; i < contenders.size(); ++i) {
      if (!contenders[i]->is_patient()) continue;
      EXPECT_TRUE(wait_until([&] { return contenders[i]->turns() > before[i] + 1; }, 60s))
          << "contender " << i << " waits for ever, after " << after << "\n"
          << cluster.recent_output();
    }
  };
  expect_turns("the start");
  for (int round = 0; round < rounds(1, 20) && !HasFailure(); ++round) {
    const std::size_t killed = cluster.wait_for_leader();
    cluster.kill(killed);
    expect_turns("the leader was killed");
    cluster.start(killed);
    ASSERT_TRUE(cluster.wait_until_ready());

    const std::size_t stopped = cluster.wait_for_leader();
    EXPECT_EQ(cluster.terminate(stopped), 0);
    expect_turns("the leader was stopped");
    cluster.start(stopped);
    ASSERT_TRUE(cluster.wait_until_ready());

    const std::size_t paused = cluster.wait_for_leader();
    cluster.pause(paused);
    expect_turns("the leader was paused");
    cluster.resume(paused);
    ASSERT_TRUE(cluster.wait_until_ready());

    const std::size_t follower = cluster.wait_for_follower();
    cluster.kill(follower);
    cluster.start(follower);
    expect_turns("a follower was restarted");
  }
  int turns = 0;
  for (const auto& contender : contenders) turns += contender->turns();
  std::printf("%d turns\n", turns);
  contenders.clear();
  EXPECT_TRUE(wait_until([&] { return keys_in_queue(cluster.client()) == 0; }));
  EXPECT_TRUE(cluster.wait_until_equal());
}

TEST(ClusterLocks, AMemberThatIsRemovedLeavesNoWaitersKey) {
  ConclaveCluster cluster(3);
  ASSERT_TRUE(cluster.wait_until_ready());
  const std::size_t leader = cluster.wait_for_leader();
  const std::size_t leaving = (leader + 1) % 3;
  Client staying = *Client::connect({.endpoints = {cluster.endpoint(leader)}});
  const auto told = cluster.status(leaving);
  ASSERT_TRUE(told);
  const auto stub = v3lockpb::Lock::NewStub(
      grpc::CreateChannel(cluster.endpoint(leaving), grpc::InsecureChannelCredentials()));
  const auto lock = [&stub] {
    grpc::ClientContext context;
    context.set_deadline(std::chrono::system_clock::now() + 50s);
    v3lockpb::LockRequest request;
    request.set_name("called");
    v3lockpb::LockResponse response;
    return stub->Lock(&context, request, &response);
  };
  ASSERT_TRUE(lock().ok());
  const std::jthread waiter([&] { EXPECT_EQ(lock().error_message(), "etcdserver: no leader"); });
  ASSERT_TRUE(wait_until([&] { return keys_in_queue(staying) == 2; }));
  // Not through the member that leaves, which may end before it has answered.
  etcdserverpb::MemberRemoveRequest removal;
  removal.set_id(told->header().member_id());
  ASSERT_TRUE(wait_until([&] {
    return static_cast<bool>(RawClient(staying).call("/etcdserverpb.Cluster/MemberRemove",
                                                     removal.SerializeAsString(), CallKind::write));
  }));
  EXPECT_EQ(keys_in_queue(staying), 1) << "the holder's";
}

}  // namespace
}  // namespace conclave::test
