#include "conclave/replica/storage/revision_times.h"

#include <gtest/gtest.h>

namespace conclave::replica {
namespace {

constexpr std::int64_t kSecond_ms = 1000;
constexpr std::int64_t kDay = 86400 * kSecond_ms;

// One revision per second for a day: revision r was made at second r.
RevisionTimes of_a_day() {
  RevisionTimes times;
  for (std::int64_t second = 1; second <= 86400; ++second) times.note(second * kSecond_ms, second);
  return times;
}

TEST(RevisionTimes, FindNoYoungerAndHardlyOlderRevisionThanAskedFor) {
  const RevisionTimes times = of_a_day();
  for (std::int64_t age = 0; age < 86000; age += 7) {
    const std::int64_t asked = 86400 - age;
    EXPECT_LE(times.at(asked * kSecond_ms), asked);
    EXPECT_GE(times.at(asked * kSecond_ms), asked - 10 - age / 9) << "at an age of " << age << " s";
  }
  EXPECT_EQ(times.at(0), 0);
}

TEST(RevisionTimes, CostTheSameHoweverLongTheHistory) {
  RevisionTimes times = of_a_day();
  const std::size_t bytes = times.encode().size();
  EXPECT_LT(bytes, 3000U);
  for (std::int64_t day = 2; day < 3000; ++day) times.note(day * kDay, 100'000 * day);
  EXPECT_LT(times.encode().size(), bytes + 1500);
}

// The time of the newest revision is known exactly, however long nothing is written after it.
TEST(RevisionTimes, KnowTheLastOfABurst) {
  RevisionTimes times;
  for (std::int64_t revision = 2; revision <= 100; ++revision) times.note(5, revision);
  EXPECT_EQ(times.at(4), 0);
  EXPECT_EQ(times.at(kDay), 100);
  times.note(kDay, 101);
  EXPECT_EQ(times.at(kDay - 1), 100);
}

TEST(RevisionTimes, AreStoredWhenTheyChangedAndReadBack) {
  RevisionTimes times = of_a_day();
  const std::optional<std::string> stored = times.take_write();
  ASSERT_TRUE(stored);
  EXPECT_FALSE(times.take_write());
  times.note(2 * kDay, 86400);  // no new revision
  EXPECT_FALSE(times.take_write());
  RevisionTimes again;
  ASSERT_TRUE(again.restore(*stored));
  EXPECT_EQ(again.encode(), times.encode());
  times.forget_before(86000);
  EXPECT_EQ(times.at(80000 * kSecond_ms), 0);
  EXPECT_GE(times.at(kDay), 86000);
  EXPECT_TRUE(times.take_write());
}

TEST(RevisionTimes, RefuseForeignBytes) {
  const std::string stored = of_a_day().encode();
  EXPECT_EQ(RevisionTimes().restore("").error().code, Errc::corrupt);
  EXPECT_EQ(RevisionTimes().restore(stored.substr(0, 20)).error().code, Errc::corrupt);
  EXPECT_EQ(RevisionTimes().restore(stored + stored.substr(1, 16)).error().code, Errc::corrupt);
  EXPECT_EQ(RevisionTimes().restore("\2").error().code, Errc::refused);
}

}  // namespace
}  // namespace conclave::replica
