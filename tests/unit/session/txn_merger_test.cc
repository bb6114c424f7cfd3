#include "conclave/session/turn/txn_merger.h"

#include <chrono>
#include <memory>
#include <string>

#include <gtest/gtest.h>

#include "tests/support/simulated/model_client.h"

namespace conclave::session {
namespace {

using namespace std::chrono_literals;

class MergedTxns : public ::testing::Test {
 protected:
  MergedTxns() { server_.lacks_batches = true; }

  void send(int count) {
    for (int i = 0; i < count; ++i) {
      const std::string queue = "lock-" + std::to_string(i) + "/";
      const Txn txn{.compares = {absent(queue + "key")},
                    .success = {Put{queue + "key"}, Get{queue + "key"}}};
      merger_->send({0, txn, executor_.now() + 1s, queue}, [this, queue](Result<TxnResult> answer) {
        ASSERT_EQ(answer.value().results.size(), 2U);
        const KeyValue& own = std::get<GetResult>(answer->results[1]).kvs.at(0);
        EXPECT_EQ(own.key, queue + "key");
        EXPECT_EQ(own.create_revision, answer->revision);
        ++answers_;
      });
    }
  }
  void advance() {
    const Instant end = world_.now() + 1s;
    while (world_.step(end)) {
    }
  }

  sim::World world_{1};
  sim::ModelServer server_{world_};
  sim::SimExecutor executor_{world_, 0s, 0};
  sim::ModelClient client_{server_, executor_, {}};
  std::shared_ptr<TxnMerger> merger_ = std::make_shared<TxnMerger>(client_);
  int answers_ = 0;
};

TEST_F(MergedTxns, EightCallersDoNotWaitForEachOther) {
  send(8);
  EXPECT_EQ(server_.traffic.writes, 8);
}

TEST_F(MergedTxns, ManyCallersShareRequestsAndEachGetsItsOwnResults) {
  send(8 + 64 + 5);
  advance();
  EXPECT_EQ(server_.traffic.writes, 8 + 2);
  EXPECT_EQ(answers_, 8 + 64 + 5);
}

TEST_F(MergedTxns, ARequestThatCannotMergeDoesNotOvertakePendingRequests) {
  send(8 + 5);
  merger_->send({0, {.success = {Put{"other"}}}, executor_.now() + 1s}, [](const auto&) {});
  EXPECT_EQ(server_.traffic.writes, 8 + 2);
}

TEST_F(MergedTxns, AServerWithBatchesGetsEachTransactionAtOnce) {
  server_.lacks_batches = false;
  send(30);
  EXPECT_EQ(server_.traffic.writes, 30);
}

}  // namespace
}  // namespace conclave::session
