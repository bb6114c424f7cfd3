#include "conclave/replica/storage/auto_compactor.h"

#include <gtest/gtest.h>

namespace conclave::replica {
namespace {

using std::chrono::hours;
using std::chrono::minutes;

constexpr std::int64_t kSecond = 1000;

// A store that gets a revision every second, and its leader.
class AutoCompactorTest : public testing::Test {
 protected:
  // Runs the compactor for `seconds` with a store that is filled to `percent`; returns the number
  // of compactions.
  int run(AutoCompactor& compactor, std::int64_t seconds, std::uint64_t percent = 10) {
    store_.quota_bytes = 1000;
    store_.used_bytes = 10 * percent;
    int compactions = 0;
    for (const std::int64_t end = second_ + seconds; second_ < end;) {
      times_.note(++second_ * kSecond, ++store_.current_revision);
      const auto revision = compactor.due(second_ * kSecond, times_, store_);
      if (!revision) continue;
      EXPECT_GT(*revision, store_.compact_revision);
      store_.compact_revision = *revision;
      ++compactions;
    }
    return compactions;
  }
  // The age of the oldest revision, in seconds.
  std::int64_t history() const { return store_.current_revision - store_.compact_revision; }

  RevisionTimes times_;
  AutoCompactor::StoreState store_;
  std::int64_t second_ = 0;
};

TEST_F(AutoCompactorTest, KeepsThePromisedAgeOfHistory) {
  AutoCompactor compactor({.age = minutes(5)});
  EXPECT_EQ(run(compactor, 300), 0);
  for (int second = 300; second < 3600; ++second) {
    run(compactor, 1);
    EXPECT_GE(history(), 300);
    if (second > 340) {
      EXPECT_LE(history(), 300 + 30 + 45) << "kept for longer than it need be";
    }
  }
}

// However often the leader changes, since the times of revisions are replicated.
TEST_F(AutoCompactorTest, ANewLeaderContinuesWithTheSameHistory) {
  for (int leader = 0; leader < 20; ++leader) {
    AutoCompactor compactor({.age = hours(1)});
    run(compactor, 600);
  }
  EXPECT_GE(history(), 3600);
  EXPECT_LE(history(), 3600 + 360 + 400 + 10);
}

TEST_F(AutoCompactorTest, IsSilentWhileNothingIsWritten) {
  AutoCompactor compactor({.age = minutes(5)});
  run(compactor, 10);
  int compactions = 0;
  for (; second_ < 3600; ++second_) {
    const auto revision = compactor.due(second_ * kSecond, times_, store_);
    if (!revision) continue;
    store_.compact_revision = *revision;
    ++compactions;
  }
  EXPECT_EQ(compactions, 1);
  EXPECT_EQ(history(), 0);
}

TEST_F(AutoCompactorTest, KeepsLessAsTheQuotaNears) {
  AutoCompactor compactor({.age = hours(1), .yields_to_quota = true});
  run(compactor, 7200, 50);
  EXPECT_GE(history(), 3600);
  run(compactor, 3600, 75);
  EXPECT_GE(history(), 1800);
  EXPECT_LE(history(), 1800 + 180 + 200 + 10);
  run(compactor, 600, 100);
  EXPECT_GE(history(), 60);
  EXPECT_LE(history(), 60 + 6 + 10 + 10);
}

TEST_F(AutoCompactorTest, KeepsAGivenAgeHoweverFullTheStoreIs) {
  AutoCompactor compactor({.age = hours(1)});
  run(compactor, 7200, 100);
  EXPECT_GE(history(), 3600);
}

TEST_F(AutoCompactorTest, KeepsTheLastRevisionsByCount) {
  AutoCompactor compactor({.revisions = 100});
  EXPECT_EQ(run(compactor, 100), 0);
  EXPECT_EQ(run(compactor, 100), 10);
  EXPECT_GE(history(), 100);
  EXPECT_LE(history(), 110);
}

TEST_F(AutoCompactorTest, NeverWhenSwitchedOff) {
  AutoCompactor compactor({});
  EXPECT_EQ(run(compactor, 100'000, 100), 0);
}

}  // namespace
}  // namespace conclave::replica
