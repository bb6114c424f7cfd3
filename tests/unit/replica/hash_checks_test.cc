#include "conclave/replica/storage/hash_checks.h"

#include <map>
#include <memory>

#include <gtest/gtest.h>

namespace conclave::replica {
namespace {

using std::chrono::seconds;

constexpr Duration kInterval = seconds(100);
constexpr Duration kPatience = seconds(10);

struct Holding {
  std::uint32_t hash = 1;
  std::int64_t compact_revision = 5;
  std::int64_t revision = 9;
  bool answers = true;
};

// Members 1, 2, … with the given data; 1 leads. Messages arrive at the next tick.
class HashChecksTest : public testing::Test {
 protected:
  void begin(std::vector<Holding> holdings, bool at_start = false) {
    holdings_ = std::move(holdings);
    for (std::size_t i = 0; i < holdings_.size(); ++i) {
      const HashChecks::Options options{kInterval, at_start && i == 0, kPatience, 1000 * i};
      checks_.push_back(std::make_unique<HashChecks>(options));
      members_.insert(i + 1);
    }
  }
  // The members that the leader names within `time`.
  std::vector<raft::NodeId> run(Duration time) {
    std::vector<raft::NodeId> named;
    for (const Instant end = now_ + time; now_ < end; now_ += std::chrono::milliseconds(100)) {
      for (std::size_t i = 0; i < checks_.size(); ++i) {
        if (holdings_[i].answers) tick(i, named);
      }
    }
    return named;
  }
  void tick(std::size_t index, std::vector<raft::NodeId>& named) {
    const Holding& holding = holdings_[index];
    const raft::NodeId self = index + 1;
    const HashChecks::Work work =
        checks_[index]->next({self, index == 0, members_, holding.revision}, now_);
    for (const auto& [to, question] : work.questions) {
      checks_[to - 1]->receive(self, question, now_);
    }
    for (const auto& [to, answer] : work.answers) checks_[to - 1]->receive(self, answer);
    named.insert(named.end(), work.differ.begin(), work.differ.end());
    if (!work.hash) return;
    const bool is_compacted = *work.hash < holding.compact_revision;
    checks_[index]->hashed(
        {0, is_compacted ? HashAnswer::kNoHash : holding.compact_revision, holding.hash});
  }
  HashChecks& first() { return *checks_.front(); }

  std::vector<Holding> holdings_;
  std::vector<std::unique_ptr<HashChecks>> checks_;
  std::set<raft::NodeId> members_;
  Instant now_{seconds(1)};
};

using Named = std::vector<raft::NodeId>;

TEST_F(HashChecksTest, ReportADifferingMemberOncePerInterval) {
  begin({{}, {}, {.hash = 2}});
  EXPECT_EQ(run(kInterval), Named{}) << "not before its time";
  EXPECT_EQ(run(kInterval), Named{3});
  holdings_[2].hash = 1;
  EXPECT_EQ(run(2 * kInterval), Named{});
}

TEST_F(HashChecksTest, ReportTheLeaderIfItDiffers) {
  begin({{.hash = 2}, {}, {}});
  EXPECT_EQ(run(2 * kInterval), Named{1});
}

TEST_F(HashChecksTest, ReportNobodyIfNoMajorityAgrees) {
  begin({{.hash = 2}, {}});
  EXPECT_EQ(run(2 * kInterval), Named{0});
}

TEST_F(HashChecksTest, IgnoreSilentAndIncomparableMembers) {
  begin({{}, {.hash = 2, .compact_revision = 6}, {.hash = 3, .compact_revision = 100}});
  EXPECT_EQ(run(2 * kInterval), Named{});
  holdings_[1].answers = false;
  holdings_[2] = {.hash = 3};
  EXPECT_EQ(run(kInterval), Named{0}) << "one against one, of three";
}

TEST_F(HashChecksTest, WaitForMembersThatAreBehind) {
  begin({{}, {}, {.hash = 2, .revision = 8}});
  EXPECT_EQ(run(kInterval + seconds(5)), Named{});
  holdings_[2].revision = 9;
  EXPECT_EQ(run(seconds(5)), Named{3});
}

TEST_F(HashChecksTest, HoldAStartBackUntilAMajorityAgrees) {
  begin({{}, {}, {.hash = 2}}, /*at_start=*/true);
  EXPECT_TRUE(first().holds_back());
  run(seconds(2));
  EXPECT_FALSE(first().holds_back());
  EXPECT_FALSE(first().failure()) << "another one is wrong";
}

TEST_F(HashChecksTest, EndAStartThatDiffersFromTheOthers) {
  begin({{.hash = 2}, {}, {}}, /*at_start=*/true);
  run(seconds(2));
  ASSERT_TRUE(first().failure());
  EXPECT_EQ(first().failure()->code, Errc::refused);
  EXPECT_EQ(first().failure()->message.find("the data of this member differ from those of 2 others "
                                            "at revision 9"),
            0U);
}

TEST_F(HashChecksTest, LetAStartGoOnWhereNobodyAnswers) {
  begin({{}, {.answers = false}, {.answers = false}}, /*at_start=*/true);
  run(kPatience - seconds(1));
  EXPECT_TRUE(first().holds_back());
  run(seconds(2));
  EXPECT_FALSE(first().holds_back());
  EXPECT_FALSE(first().failure());
}

TEST_F(HashChecksTest, NeverHoldAMemberAloneBack) {
  begin({{}}, /*at_start=*/true);
  run(std::chrono::milliseconds(100));
  EXPECT_FALSE(first().holds_back());
}

TEST_F(HashChecksTest, IgnoreAnswersToEarlierRequests) {
  begin({{}, {}, {.answers = false}});
  run(kInterval + std::chrono::milliseconds(100));
  first().receive(3, HashAnswer{.number = 77, .compact_revision = 5, .hash = 2});
  EXPECT_EQ(run(kPatience + seconds(1)), Named{});
}

}  // namespace
}  // namespace conclave::replica
