#include "conclave/front/calls/pacer.h"

#include <gtest/gtest.h>

namespace conclave::front {
namespace {

using std::chrono::milliseconds;

class PacerTest : public ::testing::Test {
 protected:
  PacerTest() { timers_.set_now(Time(std::chrono::hours(1))); }

  void pass(milliseconds time) {
    timers_.set_now(timers_.now() + time);
    timers_.run_due();
  }

  Timers timers_;
  Pacer pacer_{timers_, milliseconds(1)};
  int ran_ = 0;
};

TEST_F(PacerTest, BelowThePaceNoStreamWaits) {
  for (int i = 0; i < 100; ++i) {
    pacer_.sent(5, [&] { ++ran_; });
    EXPECT_EQ(ran_, i + 1);
    pass(milliseconds(5));
  }
}

TEST_F(PacerTest, AboveThePaceStreamsGoTogether) {
  pacer_.sent(300, [] {});
  for (int i = 0; i < 10; ++i) pacer_.sent(1, [&] { ++ran_; });
  pass(milliseconds(289));
  EXPECT_EQ(ran_, 0);
  pass(milliseconds(1));
  EXPECT_EQ(ran_, 10) << "300 ms, less the 10 that were saved up";
}

TEST_F(PacerTest, WhoWaitedIsPaidForToo) {
  pacer_.sent(20, [] {});
  pacer_.sent(50, [&] { ++ran_; });
  pass(milliseconds(10));
  ASSERT_EQ(ran_, 1);
  pacer_.sent(1, [&] { ++ran_; });
  pass(milliseconds(49));
  EXPECT_EQ(ran_, 1);
  pass(milliseconds(1));
  EXPECT_EQ(ran_, 2);
}

}  // namespace
}  // namespace conclave::front
