// Members whose store has never had the cluster's data.
#include <gtest/gtest.h>

#include "tests/sim/cluster/stage.h"

namespace conclave::sim {
namespace {

using namespace std::chrono_literals;
namespace pb = etcdserverpb;

Reply<pb::RangeResponse> get_serializable(Stage& stage, SimNode& node) {
  pb::RangeRequest request;
  request.set_key("k");
  request.set_serializable(true);
  return stage.call<pb::RangeRequest, pb::RangeResponse>(node, request);
}

void expect_no_answers(Stage& stage, SimNode& node) {
  EXPECT_FALSE(get_serializable(stage, node).ok);
  pb::TxnRequest txn;
  pb::RangeRequest& range = *txn.add_success()->mutable_request_range();
  range.set_key("k");
  range.set_serializable(true);
  EXPECT_FALSE((stage.call<pb::TxnRequest, pb::TxnResponse>(node, txn).ok));
  EXPECT_FALSE((stage.call<pb::HashKVRequest, pb::HashKVResponse>(node, {}).ok));
  EXPECT_FALSE((stage.call<pb::LeaseLeasesRequest, pb::LeaseLeasesResponse>(node, {}).ok));
  EXPECT_FALSE((stage.call<pb::AuthStatusRequest, pb::AuthStatusResponse>(node, {}).ok));
  // This member alone would check the client's right to this call.
  EXPECT_EQ((stage.call<pb::DefragmentRequest, pb::DefragmentResponse>(node, {}).refusal),
            api::Refusal::no_leader);
  EXPECT_FALSE(node.replica()->check_serves_watches());
  EXPECT_TRUE(node.replica()->needs_credentials());
  EXPECT_FALSE(node.replica()->may_serve());
}

void expect_answers_soon(Stage& stage, SimNode& node) {
  ASSERT_TRUE(stage.run_until([&] { return node.replica()->may_serve(); }));
  EXPECT_EQ(get_serializable(stage, node).response.kvs_size(), 1);
  EXPECT_TRUE(node.replica()->check_serves_watches());
  EXPECT_FALSE(node.replica()->needs_credentials());
  EXPECT_EQ(stage.violations(), "");
}

TEST(EmptyStore, AMemberAnswersNothingWhileItInstallsItsFirstSnapshot) {
  Stage stage(1);
  ASSERT_GT(stage.put(stage.leader(), "k", "v"), 0);
  stage.run_for(3s);
  SimNode& node = stage.follower();
  node.kill();
  node.lose_parts({.log = true, .store = true});
  node.hang_store(true);
  node.start();
  ASSERT_TRUE(stage.run_until([&] { return node.replica()->raft().config().contains(node.id()); }));
  expect_no_answers(stage, node);
  EXPECT_FALSE((stage.call<pb::StatusRequest, pb::StatusResponse>(node, {}).ok));
  node.hang_store(false);
  expect_answers_soon(stage, node);
}

TEST(EmptyStore, AFounderThatComesLateAnswersNothingUntilItHasCaughtUp) {
  Stage stage(1);
  SimNode& node = stage.follower();
  stage.isolate(node);
  ASSERT_GT(stage.put(stage.leader(), "k", "v"), 0);
  ASSERT_EQ(node.replica()->state().membership().find(node.id())->data_incarnation, 0U);
  stage.run_for(3s);
  expect_no_answers(stage, node);
  const auto status = stage.call<pb::StatusRequest, pb::StatusResponse>(node, {});
  EXPECT_GT(status.response.errors_size(), 0) << "it says that it has no leader";
  node.hang_log(true);
  stage.cluster().network().join_all();
  ASSERT_TRUE(stage.run_until([&] { return node.replica()->has_leader(); }));
  expect_no_answers(stage, node);
  node.hang_log(false);
  expect_answers_soon(stage, node);
}

// A client that has waited for a new member's first answer must not be refused after that.
TEST(EmptyStore, AFounderAnswersNoLinearizableReadBeforeItServes) {
  Stage stage(1);
  SimNode& node = stage.leader();
  // It leads already, but the entry with which it publishes itself cannot be committed.
  for (SimNode* each : stage.cluster().nodes()) each->hang_log(true);
  pb::RangeRequest request;
  request.set_key("k");
  EXPECT_FALSE((stage.call<pb::RangeRequest, pb::RangeResponse>(node, request, 300ms).ok));
  ASSERT_FALSE(get_serializable(stage, node).ok);

  for (SimNode* each : stage.cluster().nodes()) each->hang_log(false);
  ASSERT_TRUE((stage.call<pb::RangeRequest, pb::RangeResponse>(node, request).ok));
  EXPECT_TRUE(node.replica()->check_serves_watches());
  EXPECT_TRUE(get_serializable(stage, node).ok);
  EXPECT_EQ(stage.violations(), "");
}

}  // namespace
}  // namespace conclave::sim
