// When a member may take another's place, and the client URLs that it publishes.
#include <chrono>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "tests/unit/replica/one_of_three_fixture.h"

namespace conclave::replica {
namespace {

// Member 1 has caught up with the leader, member 2, and has no link with member 3.
class ReadinessTest : public FollowerOfThreeTest {
 protected:
  void SetUp() override {
    FollowerOfThreeTest::SetUp();
    replica_->peer_greeted(2, kOwnLevel);
    receive({.kind = raft::MessageKind::append,
             .from = 2,
             .term = 3,
             .log_index = 1,
             .log_term = 1,
             .entries = {{.term = 3, .index = 2, .payload = ""}},
             .commit = 2},
            now_);
    ASSERT_TRUE(replica_->process(now_));
    for (const auto& write : replica_->take_output().log_writes) {
      replica_->log_persisted(write.ready_number);
    }
    ASSERT_FALSE(is_reached_after(std::chrono::milliseconds(100)));
    ASSERT_TRUE(replica_->is_ready());
  }
  void leader_reports(std::set<raft::NodeId> linked) {
    replica_->receive(2, 102, LinkReport{true, std::move(linked)}, now_);
  }
  bool is_reached_after(Duration time) {
    sent_after(time);
    return replica_->readiness().is_reached();
  }
};

TEST_F(ReadinessTest, AMemberNeedsALinkWithEveryVoterThatAnotherReachesAndThenStaysReady) {
  leader_reports({1, 3});
  EXPECT_FALSE(is_reached_after(std::chrono::minutes(1)));
  EXPECT_EQ(replica_->readiness().obstacle(),
            "this member has no connection with n3 yet, although n2 has one");
  replica_->peer_greeted(3, kOwnLevel);
  EXPECT_TRUE(is_reached_after({}));
  replica_->peer_parted(3);
  EXPECT_TRUE(is_reached_after(std::chrono::seconds(5)));
}

TEST_F(ReadinessTest, ALinkThatOnlyOthersHaveIsReportedOnceThatHasLasted) {
  const auto missing_after = [this](int seconds, const std::set<raft::NodeId>& linked) {
    for (; seconds > 0; --seconds) {
      leader_reports(linked);
      for (int half = 0; half < 2; ++half) {
        receive({.kind = raft::MessageKind::heartbeat, .from = 2, .term = 3, .commit = 2}, now_);
        sent_after(std::chrono::milliseconds(500));
      }
    }
    return replica_->missing_links();
  };
  EXPECT_EQ(missing_after(60, {1}), 0U) << "the member is down";
  EXPECT_EQ(missing_after(8, {1, 3}), 0U) << "it may be starting";
  EXPECT_EQ(missing_after(3, {1, 3}), 1U);
  replica_->peer_greeted(3, kOwnLevel);
  EXPECT_EQ(missing_after(1, {1, 3}), 0U);
}

TEST_F(ReadinessTest, AVoterThatNobodyReachesHoldsNobodyUp) {
  leader_reports({1});
  EXPECT_TRUE(is_reached_after({}));
}

TEST_F(ReadinessTest, AMemberThatNeverAnswersHoldsNobodyUpForLong) {
  EXPECT_TRUE(is_reached_after(std::chrono::seconds(1)));
}

TEST(AdvertisedClientUrls, InAClusterThePeerUrlsHostStandsForAWildcard) {
  using Urls = std::vector<std::string>;
  Options options;
  options.self.id = 1;
  options.self.client_urls = {"https://localhost:2379", "http://localhost:12379", "unix://socket"};
  options.wildcard_client_urls = {"https://localhost:2379"};
  const auto with_peer_url = [&](const std::string& url, bool is_alone = false) {
    std::vector<Member> members{{1, "a", {url}, {}}};
    if (!is_alone) members.push_back({2, "b", {"http://b:2380"}, {}});
    return advertised_client_urls(options, Membership(members));
  };
  EXPECT_EQ(with_peer_url("http://a.test:2380"),
            (Urls{"https://a.test:2379", "http://localhost:12379", "unix://socket"}));
  EXPECT_EQ(with_peer_url("http://[fd00::1]:2380").front(), "https://[fd00::1]:2379");
  EXPECT_EQ(with_peer_url("http://127.0.0.1:2380"), options.self.client_urls);
  EXPECT_EQ(with_peer_url("http://a.test:2380", /*is_alone=*/true), options.self.client_urls);
}

}  // namespace
}  // namespace conclave::replica
