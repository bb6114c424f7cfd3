// The rules by which clients share memory and time, without a socket.

#include "conclave/front/memory/memory_budget.h"

#include <deque>
#include <functional>

#include <gtest/gtest.h>

#include "conclave/api/rpc.pb.h"
#include "conclave/front/grpc/grpc_frame.h"
#include "conclave/front/grpc/packed_ranges.h"
#include "conclave/front/http/outgoing_body.h"
#include "conclave/front/memory/admission.h"
#include "conclave/front/memory/call_room.h"
#include "conclave/front/memory/evictions.h"
#include "conclave/front/memory/request_cost.h"

namespace conclave::front {
namespace {

constexpr std::uint64_t kMiB = 1 << 20;
using Positions = std::vector<std::size_t>;

class MemoryBudgetTest : public testing::Test {
 protected:
  // A connection with one response, which grows as far as it may, up to `bytes_max`.
  struct Lister {
    explicit Lister(std::shared_ptr<MemoryBudget> budget) : share(std::move(budget)) {}
    std::uint64_t grow(std::uint64_t bytes_max) {
      while (bytes < bytes_max && room.ask() == CallRoom::Verdict::go) {
        room.grew(bytes += kMiB / 16, false);
      }
      return bytes;
    }
    void leave_unread() {
      room.release();
      unsent.set(bytes);
    }

    BudgetShare share;
    etcdserverpb::RangeResponse response;
    CallRoom room{share, response};
    Charge unsent{share, MemoryKind::unsent};
    std::uint64_t bytes = 0;
  };

  const std::shared_ptr<MemoryBudget> budget_ = std::make_shared<MemoryBudget>(384 * kMiB);
};

TEST_F(MemoryBudgetTest, OneResponseAtATimeMayBeLargerThanTheBudget) {
  Lister first(budget_);
  Lister second(budget_);
  EXPECT_EQ(first.grow(1000 * kMiB), 1000 * kMiB);
  EXPECT_FALSE(budget_->is_exceeded());
  EXPECT_FALSE(budget_->take_pressure());
  EXPECT_LT(second.grow(1000 * kMiB), 50 * kMiB);
  EXPECT_TRUE(budget_->take_pressure());
  first.leave_unread();
  EXPECT_LT(second.grow(1000 * kMiB), 50 * kMiB);
  first.unsent.set(0);
  first.room.drained();
  EXPECT_EQ(second.grow(1000 * kMiB), 1000 * kMiB);
}

TEST_F(MemoryBudgetTest, GreedyConnectionsLeaveRoomForAnother) {
  std::deque<Lister> greedy;
  for (int i = 0; i < 50; ++i) greedy.emplace_back(budget_);
  for (std::uint64_t bytes = 0; bytes < 10 * kMiB; bytes += kMiB / 16) {
    for (Lister& each : greedy) each.grow(bytes);
  }
  EXPECT_LE(budget_->held().output(), 128 * kMiB);
  EXPECT_EQ(Lister(budget_).grow(kMiB), kMiB);
}

TEST_F(MemoryBudgetTest, AClientThatDoesNotReadWaitsAlone) {
  Lister paused(budget_);
  paused.grow(60 * kMiB);
  paused.leave_unread();
  etcdserverpb::RangeResponse next;
  EXPECT_EQ(CallRoom(paused.share, next).ask(), CallRoom::Verdict::wait);
  EXPECT_FALSE(budget_->take_pressure());
  EXPECT_EQ(Lister(budget_).grow(500 * kMiB), 500 * kMiB);
}

// The node works on the first few responses of a client. One behind them must not hold them up.
TEST_F(MemoryBudgetTest, TheFirstPartOfAResponseDoesNotOvercommit) {
  Lister first(budget_);
  first.grow(kMiB);
  std::deque<etcdserverpb::TxnResponse> responses;
  std::deque<CallRoom> queued;
  for (int i = 0; i < 60; ++i) {
    queued.emplace_back(first.share, responses.emplace_back()).grew(kMiB, false);
  }
  EXPECT_EQ(budget_->held().output(), 61 * kMiB);
  EXPECT_EQ(first.grow(5 * kMiB), 5 * kMiB);
}

TEST_F(MemoryBudgetTest, ResponsesWithSeveralRangesOrWithoutAClientAreRefused) {
  Lister repeating(budget_);
  repeating.room.limit_size();
  EXPECT_LT(repeating.grow(1000 * kMiB), 193 * kMiB);
  EXPECT_EQ(repeating.room.ask(), CallRoom::Verdict::refuse);
  Lister gone(budget_);
  gone.room.close();
  EXPECT_EQ(gone.room.ask(), CallRoom::Verdict::refuse);
}

TEST_F(MemoryBudgetTest, WhoHoldsMostAndReadsLeastIsEnded) {
  std::deque<BudgetShare> shares;
  std::deque<Charge> charges;
  std::vector<ConnectionUsage> usages;
  for (const auto& [bytes, is_slow] : {std::pair(150 * kMiB, false), std::pair(kMiB, true),
                                       std::pair(100 * kMiB, true), std::pair(100 * kMiB, false)}) {
    charges.emplace_back(shares.emplace_back(budget_), MemoryKind::unsent).set(bytes);
    usages.push_back({&shares.back().held(), is_slow});
  }
  EXPECT_EQ(choose_over_budget(usages, 384 * kMiB), Positions{});
  EXPECT_EQ(choose_over_budget(usages, 300 * kMiB), Positions{2});
  EXPECT_EQ(choose_slow_clients(usages, 384 * kMiB), Positions{2});
  usages[2].is_slow = false;
  EXPECT_EQ(choose_slow_clients(usages, 384 * kMiB), Positions{}) << "the small one would not help";
  EXPECT_EQ(choose_over_budget(usages, 300 * kMiB), Positions{0});
  charges.clear();
  EXPECT_EQ(budget_->held().counted(), 0U);
}

TEST_F(MemoryBudgetTest, AClientIsSlowIfItWouldNeedOverTenSeconds) {
  BudgetShare share(budget_);
  Charge unsent(share, MemoryKind::unsent);
  unsent.set(100 * kMiB);
  SlowClientDetector detector;
  detector.sample(share.held(), 0);
  EXPECT_FALSE(detector.is_slow()) << "it has had no time yet";
  detector.sample(share.held(), 6 * kMiB);
  EXPECT_FALSE(detector.is_slow());
  detector.sample(share.held(), 10 * kMiB);
  EXPECT_TRUE(detector.is_slow());
}

TEST_F(MemoryBudgetTest, ConnectionsTakeTurnsAtCostlyRequests) {
  struct Costly final : Waiter {
    Costly(Admission& admission, std::string& order, char name)
        : admission(admission), order(order), name(name) {}
    void on_admitted(Resource) override {
      order += name;
      admission.spend(10 * kMiB);
    }
    Admission& admission;
    std::string& order;
    char name;
  };
  Admission admission;
  admission.spend(10 * kMiB);
  const auto busy = std::make_shared<Client>(budget_);
  const auto other = std::make_shared<Client>(budget_);
  std::string order;
  std::deque<Costly> calls;
  for (const char name : std::string("aaab")) {
    Costly& call = calls.emplace_back(admission, order, name);
    EXPECT_FALSE(admission.admit(name == 'a' ? busy : other, call, Resource::time));
  }
  while (admission.begin_turn()) order += '|';
  EXPECT_EQ(order, "a|b|a|a|");
  EXPECT_FALSE(admission.has_waiters());
}

TEST(HeldBytesTest, SharedBytesCountOnceAndMoreWhenTheOthersHaveSentThem) {
  auto shared = std::make_shared<const std::string>(kMiB, 'x');
  std::vector<OutgoingBody> bodies(8);
  for (OutgoingBody& body : bodies) body.add("id", shared);
  shared.reset();
  bodies[0].recount();
  EXPECT_NEAR(static_cast<double>(bodies[0].held_bytes()), kMiB / 8.0, 100);
  bodies.resize(1);
  bodies[0].recount();
  EXPECT_GT(bodies[0].held_bytes(), kMiB);
  std::string out;
  bodies[0].take(bodies[0].size(), out);
  EXPECT_EQ(bodies[0].held_bytes(), 0U);
}

TEST(RequestCostTest, FieldsAreCountedWhateverTheirKind) {
  const auto fault = [](const std::string& bytes, const auto* type) {
    return cost_of(bytes, *type, 1000).fault;
  };
  const auto times = [](const std::string& part, int count) {
    std::string all;
    for (int i = 0; i < count; ++i) all += part;
    return all;
  };
  using Fault = RequestCost::Fault;
  const auto* txn = etcdserverpb::TxnRequest::descriptor();
  const std::string empty_compare("\x0a\x00", 2);
  EXPECT_GT(cost_of(times(empty_compare, 1000), *txn, 1000).bytes, 100'000U);
  EXPECT_EQ(fault(times(empty_compare, 1000), txn), Fault::none);
  EXPECT_EQ(fault(times(empty_compare, 1001), txn), Fault::too_many_fields);
  EXPECT_EQ(fault(times("\x78\x01", 1001), txn), Fault::too_many_fields) << "unknown fields";
  EXPECT_EQ(fault(times("\x7b\x7c", 501), txn), Fault::too_many_fields) << "groups";
  EXPECT_EQ(fault("\x0a\x05\x08", txn), Fault::malformed);
  etcdserverpb::WatchRequest watch;
  for (int i = 0; i < 1000; ++i) watch.mutable_create_request()->mutable_filters()->Add(0);
  EXPECT_EQ(fault(watch.SerializeAsString(), watch.GetDescriptor()), Fault::too_many_fields);
  etcdserverpb::TxnRequest deep;
  etcdserverpb::TxnRequest* inner = &deep;
  for (int i = 0; i < 151; ++i) inner = inner->add_success()->mutable_request_txn();
  EXPECT_EQ(fault(deep.SerializeAsString(), txn), Fault::too_deep);
}

// Adds the same records to each range of the response, and calls `between` after every hundred.
void fill_in_steps(etcdserverpb::TxnResponse& txn, const std::function<void()>& between) {
  txn.mutable_header()->set_revision(7);
  txn.set_succeeded(true);
  auto& range = *txn.add_responses()->mutable_response_range();
  txn.add_responses()->mutable_response_put()->mutable_header()->set_revision(7);
  auto& nested = *txn.add_responses()->mutable_response_txn();
  auto& erased = *nested.add_responses()->mutable_response_delete_range();
  for (auto* list : {range.mutable_kvs(), erased.mutable_prev_kvs()}) {
    for (std::size_t i = 0; i < 2050; ++i) {
      mvccpb::KeyValue& record = *list->Add();
      record.set_key("key" + std::to_string(i));
      if (i % 3 > 0) record.set_value(std::string(i, 'v'));
      if (i % 100 == 99) between();
    }
  }
  range.set_count(2050);
  erased.set_deleted(2050);
}

TEST(PackedRangesTest, PackedResponsesReadTheSame) {
  etcdserverpb::TxnResponse plain;
  fill_in_steps(plain, [] {});
  const std::string expected = plain.SerializeAsString();
  google::protobuf::Arena arena;
  auto& made = *etcdserverpb::TxnResponse::default_instance().New(&arena);
  fill_in_steps(made, [&] { pack_ranges(made); });
  auto& relayed = *etcdserverpb::TxnResponse::default_instance().New(&arena);
  ASSERT_TRUE(decode_response(expected, relayed));
  EXPECT_LT(arena.SpaceAllocated(), 100'000U) << "the records are no objects";
  EXPECT_EQ(header_in(expected).revision(), 7);
  for (etcdserverpb::TxnResponse* response : {&made, &relayed}) {
    std::string frame;
    for (const std::string& piece : framed_chunks(*response)) frame += piece;
    ASSERT_EQ(message_bytes(frame), frame.size() - kFrameHeadBytes);
    etcdserverpb::TxnResponse read;
    ASSERT_TRUE(read.ParseFromString(frame.substr(kFrameHeadBytes)));
    EXPECT_TRUE(read.SerializeAsString() == expected);
  }
}

TEST_F(MemoryBudgetTest, AfterAnUnreadListTheLastToComeIsNext) {
  std::deque<Lister> unread;
  for (int i = 0; i < 20; ++i) unread.emplace_back(budget_).grow(200 * kMiB);
  Lister last(budget_);
  EXPECT_LT(last.grow(200 * kMiB), 200 * kMiB);
  budget_->choose_next_overcommit(/*was_evicted=*/true);
  unread.pop_front();
  for (Lister& each : unread) EXPECT_LT(each.grow(200 * kMiB), 200 * kMiB);
  EXPECT_EQ(last.grow(200 * kMiB), 200 * kMiB);
}

}  // namespace
}  // namespace conclave::front
