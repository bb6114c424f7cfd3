#include "conclave/failover/candidate/entry_writer.h"

#include <chrono>
#include <string>
#include <variant>

#include <gtest/gtest.h>

#include "tests/support/simulated/model_store.h"

namespace conclave::election {
namespace {

using namespace std::chrono_literals;

class EntryWriterTest : public testing::Test {
 protected:
  static CandidateConfig config() {
    CandidateConfig config;
    config.name = "db";
    config.value = "a";
    config.as_follower = {"replicas/a", "up"};
    return config;
  }
  // The next write, after any pause.
  Txn next_write(const std::string& entry, PublishedRole::Kind role) {
    context_.actions.clear();
    writer_.keep(now_ += 1min, entry, "", {.kind = role});
    return std::get<machine::SendTxn>(context_.actions.at(0)).txn;
  }
  void answer(const Result<TxnResult>& result) { static_cast<void>(writer_.on_txn(now_, result)); }

  const Error no_answer_{Errc::unknown_outcome, "no answer"};
  Instant now_{};
  sim::ModelStore store_;
  CandidateContext context_{config()};
  EntryWriter writer_{context_, "entry", store_.grant(1h, 0, now_).value().id};
};

TEST_F(EntryWriterTest, ALateEntryNeverReplacesANewerOne) {
  answer(store_.txn(next_write("healthy", PublishedRole::Kind::none)));
  const Txn late = next_write("unhealthy", PublishedRole::Kind::none);
  answer(no_answer_);
  answer(store_.txn(next_write("healthy", PublishedRole::Kind::none)));
  ASSERT_TRUE(writer_.is_written());
  ASSERT_TRUE(store_.txn(late));
  EXPECT_EQ(store_.keys().at("entry").value, "healthy");
}

TEST_F(EntryWriterTest, ALateRemovalFromAFullStoreNeverUndoesANewerRole) {
  answer(store_.txn(next_write("1", PublishedRole::Kind::follower)));
  store_.set_full(true);
  answer(store_.txn(next_write("2", PublishedRole::Kind::none)));
  const Txn late = next_write("2", PublishedRole::Kind::none);
  answer(no_answer_);
  store_.set_full(false);
  answer(store_.txn(next_write("3", PublishedRole::Kind::follower)));
  ASSERT_TRUE(writer_.is_written());
  ASSERT_TRUE(store_.txn(late));
  EXPECT_TRUE(store_.keys().contains("replicas/a"));
}

}  // namespace
}  // namespace conclave::election
