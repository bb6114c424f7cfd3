// Members that cannot apply entries, and what becomes of the calls that wait there.
#include "conclave/api/stall.h"

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include <gtest/gtest.h>

#include "conclave/replica/locks/turn_requests.h"

#include "tests/sim/cluster/stage.h"

namespace conclave::sim {
namespace {

using namespace std::chrono_literals;

class StallTest : public testing::Test {
 protected:
  struct Waiter {
    std::function<void()> give_up;
    bool is_answered = false;
    std::optional<api::Refusal> refusal;
  };

  void start(int nodes = 3) {
    Plan plan;
    plan.nodes = nodes;
    plan.kept_log_entries = 5;
    stage_ = std::make_unique<Stage>(1, plan);
    ASSERT_TRUE(stage_->settles());
  }
  void TearDown() override { EXPECT_EQ(stage_->violations(), ""); }

  // The result becomes true when the member ends the stream.
  static std::shared_ptr<bool> watch(SimNode& node) {
    auto has_ended = std::make_shared<bool>(false);
    node.open_stream({[](const auto&) {}, [has_ended] { *has_ended = true; }});
    return has_ended;
  }
  std::shared_ptr<Waiter> lock(SimNode& node, std::int64_t lease) {
    auto waiter = std::make_shared<Waiter>();
    v3lockpb::LockRequest request;
    request.set_name("lock");
    request.set_lease(lease);
    waiter->give_up = node.call<v3lockpb::LockRequest, v3lockpb::LockResponse>(
        request, [waiter](std::optional<api::Refusal> refusal, const auto&) {
          waiter->is_answered = true;
          waiter->refusal = refusal;
        });
    stage_->run_for(300ms);
    return waiter;
  }
  bool is_queued(std::int64_t lease) {
    const std::string key = replica::contender_key("lock", lease);
    const Ledger& ledger = stage_->cluster().ledger();
    return !ledger.range(key, key + '\0', ledger.revision()).empty();
  }
  std::string stall_of(SimNode& node) {
    const auto status =
        stage_->call<etcdserverpb::StatusRequest, etcdserverpb::StatusResponse>(node, {});
    EXPECT_TRUE(status.ok);
    return std::string(api::stall_in(status.response));
  }
  // Does not wait for the answer, which a member with a hung disk would not give.
  static void put(SimNode& node) {
    etcdserverpb::PutRequest request;
    request.set_key("k");
    node.call<etcdserverpb::PutRequest, etcdserverpb::PutResponse>(request,
                                                                   [](auto, const auto&) {});
  }
  void write_for(SimNode& node, Duration length) {
    for (Duration done{}; done < length; done += 250ms) {
      put(node);
      stage_->run_for(250ms);
    }
  }
  void expect_sent_away(SimNode& node, const std::function<void()>& fault,
                        const std::string& cause);

  // The member can send but not receive, until catch_up_by_snapshot().
  void deafen(SimNode& node) {
    for (SimNode* other : stage_->cluster().nodes()) {
      stage_->cluster().network().cut(other->id(), node.id());
    }
  }
  void catch_up_by_snapshot(SimNode& node) {
    const raft::Index installed = node.installed_index();
    write_for(stage_->leader(), 4s);
    stage_->cluster().network().join_all();
    ASSERT_TRUE(stage_->run_until([&] { return node.installed_index() > installed; }));
    stage_->run_for(3s);
  }

  std::unique_ptr<Stage> stage_;
};

void StallTest::expect_sent_away(SimNode& node, const std::function<void()>& fault,
                                 const std::string& cause) {
  SimNode& other = &stage_->follower(0) != &node ? stage_->follower(0) : stage_->follower(1);
  for (const std::int64_t lease : {1, 2}) ASSERT_TRUE(stage_->grant(other, lease, 600));
  ASSERT_TRUE(lock(other, 1)->is_answered);
  const auto waiter = lock(node, 2);
  const auto stream = watch(node);
  const auto healthy_stream = watch(other);
  fault();
  write_for(other, 4500ms);
  EXPECT_FALSE(*stream || waiter->is_answered) << "it may only be slow";
  write_for(other, 1500ms);
  EXPECT_TRUE(*stream);
  EXPECT_EQ(waiter->refusal, api::Refusal::no_leader);
  EXPECT_NE(stall_of(node).find(cause), std::string::npos) << stall_of(node);

  const auto late_stream = watch(node);
  EXPECT_EQ(lock(node, 2)->refusal, api::Refusal::no_leader);
  EXPECT_TRUE(*late_stream);
  EXPECT_FALSE(is_queued(2));

  stage_->cluster().heal();
  ASSERT_TRUE(stage_->settles());
  stage_->run_for(500ms);
  const auto last_stream = watch(node);
  stage_->run_for(6s);
  EXPECT_EQ(stall_of(node), "");
  EXPECT_FALSE(*last_stream || *healthy_stream);
}

TEST_F(StallTest, AFollowerWhoseLogHangsSendsItsClientsAway) {
  start();
  SimNode& node = stage_->follower();
  expect_sent_away(
      node, [&] { node.hang_log(true); }, "write to the log");
}

TEST_F(StallTest, ALeaderWhoseLogHangsSendsItsClientsAway) {
  start();
  SimNode& node = stage_->leader();
  expect_sent_away(
      node, [&] { node.hang_log(true); }, "write to the log");
}

TEST_F(StallTest, AFollowerThatGetsOnlyHeartbeatsSendsItsClientsAway) {
  start();
  SimNode& node = stage_->follower();
  const raft::NodeId leader = stage_->leader().id();
  expect_sent_away(
      node, [&] { stage_->cluster().network().stall(leader, node.id(), SimNetwork::Lane::bulk); },
      "new entries");
}

TEST_F(StallTest, AHungStoreIsReportedButKeepsItsClientsWhileEntriesAreApplied) {
  start();
  SimNode& node = stage_->follower();
  const auto stream = watch(node);
  node.hang_store(true);
  write_for(stage_->leader(), 8s);
  EXPECT_NE(stall_of(node).find("commit to the store"), std::string::npos);
  EXPECT_FALSE(*stream);
}

TEST_F(StallTest, ASlowDiskIsNoStall) {
  start();
  SimNode& node = stage_->follower();
  const auto stream = watch(node);
  node.set_disk_slowness(2s);
  write_for(stage_->leader(), 60s);
  EXPECT_FALSE(*stream);
}

TEST_F(StallTest, WhereAllDisksHangNoClientIsSentAway) {
  for (const int nodes : {1, 3}) {
    start(nodes);
    SimNode& node = stage_->leader();
    const auto stream = watch(node);
    for (SimNode* each : stage_->cluster().nodes()) each->hang_log(true);
    write_for(node, 20s);
    EXPECT_NE(stall_of(node), "");
    EXPECT_FALSE(*stream) << nodes;
  }
}

TEST_F(StallTest, ALockThatWasGivenUpLeavesNoKeyAfterASnapshot) {
  start();
  SimNode& node = stage_->follower();
  ASSERT_TRUE(stage_->grant(node, 1, 600));
  deafen(node);
  lock(node, 1)->give_up();
  ASSERT_TRUE(is_queued(1));
  catch_up_by_snapshot(node);
  EXPECT_FALSE(is_queued(1));
}

TEST_F(StallTest, ALockThatWasGivenUpLeavesNoKeyAfterALongHang) {
  start();
  SimNode& node = stage_->follower();
  ASSERT_TRUE(stage_->grant(node, 1, 600));
  node.hang_log(true);
  lock(node, 1)->give_up();
  ASSERT_TRUE(is_queued(1));
  stage_->run_for(80s);
  node.hang_log(false);
  stage_->run_for(5s);
  EXPECT_FALSE(is_queued(1));
}

TEST_F(StallTest, ALockThatWasRepeatedAndGivenUpLeavesNoKeyAfterASnapshot) {
  start();
  SimNode& node = stage_->follower();
  for (const std::int64_t lease : {1, 2}) ASSERT_TRUE(stage_->grant(node, lease, 600));
  ASSERT_TRUE(lock(node, 1)->is_answered);
  const auto first = lock(stage_->leader(), 2);
  deafen(node);
  const auto repeated = lock(node, 2);
  first->give_up();
  repeated->give_up();
  catch_up_by_snapshot(node);
  EXPECT_TRUE(is_queued(1));
  EXPECT_FALSE(is_queued(2));
}

// The member cannot tell from the key alone that the holder wrote it.
TEST_F(StallTest, ALockThatWasLostDoesNotRemoveTheKeyOfAHolderWithTheSameLease) {
  start();
  SimNode& node = stage_->follower(0);
  SimNode& other = stage_->follower(1);
  ASSERT_TRUE(stage_->grant(node, 1, 600));
  stage_->isolate(node);
  lock(node, 1)->give_up();
  ASSERT_FALSE(is_queued(1));
  ASSERT_TRUE(lock(other, 1)->is_answered);
  catch_up_by_snapshot(node);
  EXPECT_TRUE(is_queued(1));
}

}  // namespace
}  // namespace conclave::sim
