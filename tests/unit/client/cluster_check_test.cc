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
    check_.emplace(*core_, network_, std::vector<std::string>{"a:1", "b:1"},
                   [this](const std::string& line) { warnings_.push_back(line); });
  }

  // Lets the time pass, and answers each question with its endpoint's cluster; 0: it is down.
  // Returns the number of questions.
  int answer_after(Duration time, const std::map<std::string, std::uint64_t>& clusters) {
    executor_.advance(time);
    int questions = 0;
    for (const auto& stream : network_.streams()) {
      if (!stream->alive()) continue;
      ++questions;
      etcdserverpb::WatchResponse refusal;
      refusal.mutable_header()->set_cluster_id(clusters.at(stream->endpoint));
      refusal.header().cluster_id() == 0 ? stream->close(not_sent()) : stream->reply(refusal);
    }
    executor_.advance({});
    return questions;
  }

  std::vector<std::string> warnings_;
  std::optional<ClusterCheck> check_;
};

TEST_F(ClusterCheckTest, AsksOnceAndOnlyIfTheClientLivesForAWhile) {
  EXPECT_EQ(answer_after(ClusterCheck::kFirstDelay / 2, {}), 0);
  EXPECT_EQ(answer_after(ClusterCheck::kFirstDelay / 2, {{"a:1", 1}, {"b:1", 1}}), 2);
  executor_.advance(2 * ClusterCheck::kLongestRetryPause);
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
  executor_.advance(2 * ClusterCheck::kLongestRetryPause);
  EXPECT_THAT(warnings_, testing::ElementsAre(testing::HasSubstr(
                             "a:1 (cluster 1) and b:1 (cluster 2) are in different clusters")));
}

}  // namespace
}  // namespace conclave::client
