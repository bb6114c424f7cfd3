#include "conclave/client/core/cluster_check.h"

#include <map>
#include <optional>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "conclave/api/rpc.pb.h"

#include "tests/unit/client/core_fixture.h"

namespace conclave::client {
namespace {

class ClusterCheckTest : public CoreFixture {
 protected:
  void SetUp() override {
    open({"a:1", "b:1"});
    core_->endpoints().answered_by(1);
    check_.emplace(*core_, network_,
                   [this](const std::string& line) { warnings_.push_back(line); });
    check_.value().set_endpoints({"a:1", "b:1"});
    core_->set_cluster_check(&*check_);
  }

  // Begins to take a lock. `refusal_` gets the error, if there is one.
  void acquire() {
    refusal_.reset();
    core_->txn({.compares = {absent("k")}, .success = {Put{.key = "k", .lease = 7}}},
               in(3600 * kSecond), [this](const Result<TxnResult>& result) {
                 if (!result) refusal_ = result.error();
               });
  }
  // Whether a request has reached the network since the last call.
  bool was_sent() {
    executor_.advance({});
    if (!network_.has_call()) return false;
    network_.take_call();
    return true;
  }

  // Lets the time pass, and answers each question with its endpoint's cluster; 0: it is down.
  // An endpoint that is not listed stays silent. Returns the number of questions.
  int answer_after(Duration time, const std::map<std::string, std::uint64_t>& clusters) {
    executor_.advance(time);
    int questions = 0;
    for (const auto& stream : network_.streams()) {
      if (!stream->alive()) continue;
      ++questions;
      if (!clusters.contains(stream->endpoint)) continue;
      etcdserverpb::WatchResponse refusal;
      refusal.mutable_header()->set_cluster_id(clusters.at(stream->endpoint));
      refusal.header().cluster_id() == 0 ? stream->close(not_sent()) : stream->reply(refusal);
    }
    executor_.advance({});
    return questions;
  }

  std::vector<std::string> warnings_;
  std::optional<Error> refusal_;
  std::optional<ClusterCheck> check_;
};

TEST_F(ClusterCheckTest, AsksOnceAndOnlyIfTheClientLivesForAWhile) {
  EXPECT_EQ(answer_after(ClusterCheck::kFirstDelay / 2, {}), 0);
  EXPECT_EQ(answer_after(ClusterCheck::kFirstDelay / 2, {{"a:1", 1}, {"b:1", 1}}), 2);
  executor_.advance(2 * ClusterCheck::kRetryPauseMax);
  EXPECT_EQ(network_.streams().size(), 2U);
  EXPECT_THAT(warnings_, testing::IsEmpty());
}

TEST_F(ClusterCheckTest, ARestoreOfTheWholeClusterIsNoDifference) {
  answer_after(ClusterCheck::kFirstDelay, {{"a:1", 1}, {"b:1", 1}});
  core_->endpoints().answered_by(2);
  EXPECT_EQ(answer_after(ClusterCheck::kInterval, {{"a:1", 2}, {"b:1", 2}}), 2);
  EXPECT_THAT(warnings_, testing::IsEmpty());
}

TEST_F(ClusterCheckTest, WarnsOnceOfAnEndpointThatComesBackAsAnotherCluster) {
  answer_after(ClusterCheck::kFirstDelay, {{"a:1", 1}, {"b:1", 0}});
  EXPECT_THAT(warnings_, testing::IsEmpty());
  answer_after(ClusterCheck::kInterval, {{"a:1", 1}, {"b:1", 2}});
  executor_.advance(2 * ClusterCheck::kRetryPauseMax);
  EXPECT_THAT(warnings_, testing::ElementsAre(testing::HasSubstr(
                             "a:1 (cluster 1) and b:1 (cluster 2) are in different clusters")));
}

TEST_F(ClusterCheckTest, ANewClientIsRefusedWhileTwoClustersAnswer) {
  check_.value().set_endpoints({"a:1", "b:1", "c:1"});
  acquire();
  EXPECT_FALSE(was_sent());
  answer_after({}, {{"a:1", 1}, {"b:1", 1}, {"c:1", 2}});
  EXPECT_FALSE(was_sent());
  ASSERT_TRUE(refusal_);
  EXPECT_EQ(refusal_.value().code, Errc::refused);
  EXPECT_THAT(refusal_.value().message,
              testing::HasSubstr("c:1 (cluster 2) are in different clusters"));
}

TEST_F(ClusterCheckTest, AClientWithOneEndpointAsksNothing) {
  check_.value().set_endpoints({"a:1"});
  acquire();
  EXPECT_TRUE(was_sent());
  EXPECT_EQ(answer_after(ClusterCheck::kInterval, {}), 0);
}

TEST_F(ClusterCheckTest, OnlyOneAcquisitionWaitsForASilentEndpoint) {
  acquire();
  answer_after({}, {{"a:1", 1}});
  EXPECT_FALSE(was_sent());
  executor_.advance(ClusterCheck::kPatience);
  EXPECT_TRUE(was_sent());
  answer_after(2 * kSecond, {{"a:1", 1}});
  acquire();
  answer_after({}, {{"a:1", 1}});
  EXPECT_TRUE(was_sent());
}

TEST_F(ClusterCheckTest, ARunningClientWaitsUntilTheSecondClusterHasGone) {
  acquire();
  answer_after({}, {{"a:1", 1}, {"b:1", 0}});
  EXPECT_TRUE(was_sent());
  answer_after(2 * kSecond, {{"a:1", 1}, {"b:1", 2}});
  acquire();
  answer_after({}, {{"a:1", 1}, {"b:1", 2}});
  EXPECT_FALSE(was_sent());
  ASSERT_TRUE(refusal_);
  EXPECT_EQ(refusal_.value().code, Errc::unavailable);
  executor_.advance(ClusterCheck::kShortInterval);
  acquire();
  answer_after({}, {{"a:1", 1}, {"b:1", 0}});
  EXPECT_TRUE(was_sent());
}

TEST_F(ClusterCheckTest, OneStaleMemberDoesNotStopARunningClientOfTheMajority) {
  check_.value().set_endpoints({"a:1", "b:1", "c:1"});
  acquire();
  answer_after({}, {{"a:1", 1}, {"b:1", 1}, {"c:1", 0}});
  EXPECT_TRUE(was_sent());
  answer_after(2 * kSecond, {{"a:1", 1}, {"b:1", 1}, {"c:1", 2}});
  acquire();
  answer_after({}, {{"a:1", 1}, {"b:1", 1}, {"c:1", 2}});
  EXPECT_TRUE(was_sent());
  core_->endpoints().answered_by(2);
  acquire();
  EXPECT_FALSE(was_sent());
  EXPECT_TRUE(refusal_);
}

TEST(Acquisition, IsAConditionalCreationThatNoHolderGuards) {
  const Txn create{.compares = {absent("q/1")}, .success = {Put{.key = "q/1"}}};
  EXPECT_TRUE(is_acquisition(create));
  EXPECT_TRUE(is_acquisition({.success = {create}}));
  EXPECT_TRUE(is_acquisition({.compares = {modified_at("q/1", 0)}, .success = create.success}));
  EXPECT_TRUE(is_acquisition(
      {.compares = {Compare{.key = "q/", .range_end = "q0"}}, .success = create.success}));
  EXPECT_FALSE(is_acquisition({.compares = {created_at("lock", 5)}, .success = {create}}));
  EXPECT_FALSE(is_acquisition({.compares = {modified_at("q/1", 5)}, .success = create.success}));
  EXPECT_FALSE(is_acquisition({.compares = create.compares, .success = {Delete{.key = "q/2"}}}));
  EXPECT_FALSE(is_acquisition({.success = create.success}));
}

}  // namespace
}  // namespace conclave::client
