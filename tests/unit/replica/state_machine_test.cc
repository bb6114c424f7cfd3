#include "conclave/replica/writes/state_machine.h"

#include <gtest/gtest.h>

#include "tests/support/simulated/memory_storage.h"

namespace conclave::replica {
namespace {

// The change is made on every member; only its response cannot be returned.
TEST(StateMachine, AnAnswerThatIsTooLargeIsRefusedButNotTheChange) {
  Proposal proposal;
  proposal.set_version(kProposalVersion);
  auto* put = proposal.mutable_txn()->add_success()->mutable_request_put();
  put->set_key("k");
  put->set_value(std::string(1000, 'x'));
  proposal.mutable_txn()->add_success()->mutable_request_range()->set_key("k");

  test::MemoryStorage storage;
  StateMachine state(storage);
  ASSERT_TRUE(state.load());
  state.store().set_response_bytes_max(500);
  etcdserverpb::TxnResponse response;
  auto asked = state.apply({.term = 1, .index = 1, .payload = {}}, proposal, &response);
  ASSERT_TRUE(asked);
  ASSERT_TRUE(asked->rest_of_response);
  mvcc::WalkBudget budget = mvcc::WalkBudget::unlimited();
  EXPECT_EQ(asked->rest_of_response->step(budget).error(), api::Refusal::response_too_large);
  EXPECT_EQ(asked->events.size(), 1U);
  const auto unasked = state.apply({.term = 1, .index = 2, .payload = {}}, proposal, nullptr);
  ASSERT_TRUE(unasked);
  EXPECT_TRUE(unasked->reply);
  EXPECT_FALSE(unasked->rest_of_response) << "only the member that answers reads the ranges";
  EXPECT_EQ(state.store().current_revision(), 3);
}

}  // namespace
}  // namespace conclave::replica
