// Orders of events that the simulation reaches only with many seeds.
#include <chrono>
#include <string>
#include <variant>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/rollout/ask_machine.h"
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
  // Answers the machine's transactions and grants until it rests.
  void serve(AskMachine& asker, Present present) {
    asker.on_timer(present);
    for (auto actions = asker.take_actions(); !actions.empty(); actions = asker.take_actions()) {
      for (const AskMachine::Action& action : actions) {
        if (const auto* send = std::get_if<machine::SendTxn>(&action)) {
          asker.on_txn(present, send->request, store_.txn(send->txn));
        } else if (const auto* grant = std::get_if<machine::SendGrant>(&action)) {
          asker.on_grant(present, store_.grant(grant->ttl, grant->id, present.now));
        }
      }
    }
  }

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

TEST_F(RareRolloutOrders, AWaiterLetsHostsAtWorkPutTheirPermitsBackAfterARestore) {
  using std::chrono::seconds;
  ASSERT_TRUE(commit(made({.kind = Kind::start, .plan = {.version = "1"}})));
  const sim::ModelStore backup = store_;
  const View before = view("a");
  Change admission(keys_, before, kNowMs);
  admission.admit({.id = "a", .machine = "a"}, "token");
  ASSERT_TRUE(commit(admission.txn()));
  const Instant start{};
  AskMachine waiter("r", {.id = "b", .machine = "b"}, true, 1);
  waiter.start({start, kNowMs});
  serve(waiter, {start, kNowMs});

  store_ = backup;
  serve(waiter, {start + seconds(10), kNowMs});
  serve(waiter, {start + seconds(14), kNowMs});
  EXPECT_TRUE(view().holders.empty());
  serve(waiter, {start + seconds(15), kNowMs});
  EXPECT_EQ(view().holders.size(), 1U);
}

}  // namespace
}  // namespace conclave::rollout
