// Orders of events that the simulation reaches only with many seeds.
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/rollout/change.h"
#include "conclave/rollout/obstacles.h"
#include "conclave/rollout/orders.h"

#include "tests/support/simulated/model_store.h"

namespace conclave::rollout {
namespace {

class RareRolloutOrders : public testing::Test {
 protected:
  using Kind = RolloutOrder::Kind;
  static constexpr std::int64_t kNowMs = 1000;

  View view(const std::string& id = "") {
    return *View::read(keys_, id, *store_.txn(View::request(keys_, id)));
  }
  Txn made(const RolloutOrder& order) { return *order_txn(keys_, view(order.host), order, kNowMs); }
  bool commit(const Txn& txn) { return store_.txn(txn)->succeeded; }

  const Keys keys_{"r"};
  sim::ModelStore store_;
};

TEST_F(RareRolloutOrders, ASkippedCanaryThatIsRetriedGoesFirstAgain) {
  ASSERT_TRUE(commit(made({.kind = Kind::start, .plan = {.version = "1", .canaries = {"a"}}})));
  ASSERT_TRUE(commit(made({.kind = Kind::skip, .host = "a"})));
  EXPECT_TRUE(canaries_due(view()).empty());
  ASSERT_TRUE(commit(made({.kind = Kind::retry, .host = "a"})));
  EXPECT_EQ(canaries_due(view()), std::vector<std::string>{"a"});
}

TEST_F(RareRolloutOrders, ALowerBudgetCountsAFailureThatComesMeanwhile) {
  ASSERT_TRUE(commit(made({.kind = Kind::start, .plan = {.version = "1", .failure_budget = 2}})));
  const RolloutOrder lower{.kind = Kind::set, .plan = {.version = "1", .failure_budget = 1}};
  const Txn late = made(lower);
  const View before = view("a");
  Change admission(keys_, before, kNowMs);
  admission.admit({.id = "a"}, "token");
  ASSERT_TRUE(commit(admission.txn()));
  const View at_work = view("a");
  Change failure(keys_, at_work, kNowMs);
  failure.finish(at_work.holders.at(0), {RolloutResult::Kind::failure});
  ASSERT_TRUE(commit(failure.txn()));

  EXPECT_FALSE(commit(late));
  ASSERT_TRUE(commit(made(lower)));
  EXPECT_NE(view().failures.stop, "");
}

TEST_F(RareRolloutOrders, AnAdmissionFromBeforeARestoreDoesNotPassAPauseAtTheSameRevision) {
  ASSERT_TRUE(commit(made({.kind = Kind::start, .plan = {.version = "1"}})));
  const sim::ModelStore backup = store_;
  ASSERT_TRUE(commit(made({.kind = Kind::resume})));
  const View before = view("a");
  Change late(keys_, before, kNowMs);
  late.admit({.id = "a"}, "token");
  store_ = backup;
  ASSERT_TRUE(commit(made({.kind = Kind::pause})));
  ASSERT_EQ(view().plan_revision, before.plan_revision);
  EXPECT_FALSE(commit(late.txn()));
}

}  // namespace
}  // namespace conclave::rollout
