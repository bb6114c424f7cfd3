// Stores that are replaced so that a member's watch tells it nothing. The simulation of shards
// meets these cases only once in thousands of seeds.

#include <chrono>
#include <cstdint>
#include <string>
#include <utility>
#include <variant>

#include <gtest/gtest.h>

#include "conclave/shards/shards_machine.h"

#include "tests/support/simulated/model_store.h"

namespace conclave::sim {
namespace {

using namespace std::chrono_literals;

class ShardsRestore : public testing::Test {
 protected:
  static constexpr LeaseId kLease = 7;
  static constexpr LeaseId kOtherLease = 8;

  void SetUp() override {
    for (const LeaseId lease : {kLease, kOtherLease}) ASSERT_TRUE(store_.grant(1h, lease, now_));
  }

  void write(Op operation) { ASSERT_TRUE(store_.txn({.success = {std::move(operation)}})); }

  // Answers the member's reads and transactions. Its watch stays silent.
  void run_for(Duration length) {
    for (const Instant end = now_ + length; now_ < end; now_ += 100ms) {
      if (machine_.timer() <= now_) machine_.on_timer(now_);
      for (const auto& action : machine_.take_actions()) {
        if (const auto* read = std::get_if<machine::SendGet>(&action)) {
          machine_.on_get(now_, read->request, store_.get(read->get));
        } else if (const auto* sent = std::get_if<machine::SendTxn>(&action)) {
          ++transactions_;
          machine_.on_txn(now_, sent->request, store_.txn(sent->txn));
        }
      }
    }
  }

  Instant now_{1h};
  ModelStore store_;
  int transactions_ = 0;
  shards::ShardsMachine machine_{{.group = "group", .name = "a", .shards = 1, .lease = kLease}};
  const std::string key_ = machine_.shard_key(0);
};

TEST_F(ShardsRestore, AMemberDeletesNoKeyOfAnotherThatHasTheSameRevision) {
  ModelStore wiped = store_;
  machine_.start(now_);
  run_for(1min);
  ASSERT_NE(store_.find(key_), nullptr);
  const std::int64_t revision = store_.find(key_)->create_revision;

  store_ = std::move(wiped);
  while (store_.revision() < revision - 1) write(Put{.key = "other"});
  write(Put{.key = key_, .value = "member=b\n", .lease = kOtherLease});
  transactions_ = 0;
  machine_.give_back(now_, {.number = 0, .fence = Fence{revision}});
  run_for(1s);
  EXPECT_GT(transactions_, 0);
  ASSERT_NE(store_.find(key_), nullptr);
  EXPECT_EQ(store_.find(key_)->create_revision, revision);
}

TEST_F(ShardsRestore, AMemberTakesAShardThatHasBecomeFreeUnseen) {
  write(Put{.key = key_, .value = "member=b\n", .lease = kOtherLease});
  machine_.start(now_);
  run_for(1min);
  ASSERT_EQ(store_.find(key_)->value, "member=b\n");

  write(Delete{.key = key_});
  run_for(1min);
  EXPECT_NE(store_.find(key_), nullptr);
}

TEST_F(ShardsRestore, AMemberNoticesAChangedKeyThoughTheCountIsTheSame) {
  write(Put{.key = key_, .value = "member=b\n", .lease = kOtherLease});
  machine_.start(now_);
  run_for(1min);

  write(Put{.key = key_, .value = "a stray key"});
  run_for(2min);
  ASSERT_NE(store_.find(key_), nullptr);
  EXPECT_EQ(store_.find(key_)->lease, kLease);
}

}  // namespace
}  // namespace conclave::sim
