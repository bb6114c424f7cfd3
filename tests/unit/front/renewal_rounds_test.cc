#include "conclave/front/calls/renewal_rounds.h"

#include <algorithm>

#include <gtest/gtest.h>

namespace conclave::front {
namespace {

using namespace std::chrono_literals;

class RenewalRoundsTest : public ::testing::Test {
 protected:
  RenewalRoundsTest() { timers_.set_now(Time(1h)); }

  // Adds renewals, one every `pause`.
  void renew(int count, std::chrono::milliseconds pause, Clock::duration max_delay) {
    for (int i = 0; i < count; ++i) {
      rounds_.add(max_delay, [this, number = added_++, came = timers_.now()] {
        EXPECT_EQ(number, submitted_++);
        longest_wait_ = std::max(longest_wait_, timers_.now() - came);
        if (std::exchange(last_round_, timers_.now()) != timers_.now()) ++round_count_;
      });
      pass(pause);
    }
  }
  void pass(std::chrono::milliseconds time) {
    for (; time > 0ms; --time) {
      timers_.set_now(timers_.now() + 1ms);
      timers_.run_due();
    }
  }

  Timers timers_;
  RenewalRounds rounds_{timers_};
  int added_ = 0;
  int submitted_ = 0;
  int round_count_ = 0;
  Time last_round_{};
  Clock::duration longest_wait_{};
};

TEST_F(RenewalRoundsTest, ACrowdSharesFewRounds) {
  renew(500, 2ms, 200ms);
  round_count_ = 0;
  renew(5000, 2ms, 200ms);
  EXPECT_EQ(round_count_, 50);
  pass(200ms);
  EXPECT_EQ(submitted_, added_);
  EXPECT_LE(longest_wait_, 200ms);
}

TEST_F(RenewalRoundsTest, WithoutACrowdNoneWaits) {
  renew(100, 100ms, 200ms);
  EXPECT_EQ(submitted_, 100);
  EXPECT_EQ(longest_wait_, 0ms);
}

TEST_F(RenewalRoundsTest, OneThatCannotWaitTakesTheOthersAlong) {
  renew(550, 2ms, 200ms);
  ASSERT_LT(submitted_, added_);
  renew(1, 0ms, 0ms);
  EXPECT_EQ(submitted_, added_);
  renew(1, 0ms, 200ms);
  renew(1, 30ms, 30ms);
  EXPECT_EQ(submitted_, added_);
}

TEST(RenewalDelay, IsNoneForShortLeasesAndClosedLoops) {
  EXPECT_EQ(RenewalRounds::max_delay_of(333ms, 667ms), 0ms);
  EXPECT_EQ(RenewalRounds::max_delay_of(1667ms, 3333ms), 0ms);
  EXPECT_EQ(RenewalRounds::max_delay_of(1h, -1h), 0ms);
  EXPECT_EQ(RenewalRounds::max_delay_of(0ms, 1h), 0ms);
  EXPECT_EQ(RenewalRounds::max_delay_of(40ms, 1h), 10ms);
  EXPECT_EQ(RenewalRounds::max_delay_of(1s, 9s), 200ms);
}

}  // namespace
}  // namespace conclave::front
