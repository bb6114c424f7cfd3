#include "conclave/client/core/txn_batcher.h"

#include <map>
#include <string>

#include <gtest/gtest.h>

#include "tests/unit/client/core_fixture.h"

namespace conclave::client {
namespace {

class TxnBatcherTest : public CoreFixture {
 protected:
  using Outcomes = std::map<std::string, std::string>;
  static constexpr std::size_t kManyCalls = 100;

  // Sends "a" and "b" in one batch. The deadline of "a" comes first.
  void SetUp() override {
    EXPECT_FALSE(batcher_.prepare("a", "", kManyCalls)) << "the server is asked first";
    network_.stream().close({});
    executor_.run();
    EXPECT_FALSE(batcher_.prepare("a", "", 1));
    Instant deadline = executor_.now();
    for (const std::string name : {"a", "b"}) {
      ASSERT_TRUE(batcher_.prepare(name, "", kManyCalls));
      batcher_.add({name, deadline += 2 * kSecond,
                    [this, name](const CallStatus& status, std::string_view reply) {
                      outcomes_[name] += status.message + std::string(reply);
                    }});
    }
    EXPECT_FALSE(batcher_.prepare("c", "another user's token", kManyCalls));
    executor_.advance(kSecond);
  }

  Outcomes outcomes_;
  std::unique_ptr<Channel> channel_ = network_.open("a:1").value();
  TxnBatcher batcher_{executor_, *channel_, [this](const TxnBatcher::Txn& txn, std::string_view) {
                        outcomes_[txn.request] += "alone";
                      }};
};

TEST_F(TxnBatcherTest, EachTransactionKeepsItsDeadline) {
  executor_.advance(kSecond);
  EXPECT_EQ(outcomes_, (Outcomes{{"a", "Deadline Exceeded"}}));
  network_.stream().close(lost());
  executor_.advance(10 * kSecond);
  EXPECT_EQ(outcomes_, (Outcomes{{"a", "Deadline Exceeded"}, {"b", "Socket closed"}}));
}

TEST_F(TxnBatcherTest, AServerWithoutBatchesGetsThemOneByOne) {
  constexpr int kUnimplemented = 12;
  network_.stream().close({kUnimplemented, "unknown method"});
  executor_.advance(10 * kSecond);
  EXPECT_EQ(outcomes_, (Outcomes{{"a", "alone"}, {"b", "alone"}}));
  EXPECT_FALSE(batcher_.prepare("a", "", kManyCalls));
}

}  // namespace
}  // namespace conclave::client
