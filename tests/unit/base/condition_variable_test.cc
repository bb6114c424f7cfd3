#include "conclave/base/os/condition_variable.h"

#include <thread>

#include <gtest/gtest.h>

namespace conclave {
namespace {

using namespace std::chrono_literals;

class Waiting : public ::testing::Test {
 protected:
  using Clock = ConditionVariable::Clock;
  static bool never() { return false; }

  std::mutex mutex_;
  std::unique_lock<std::mutex> lock_{mutex_};
};

TEST_F(Waiting, LastsUntilTheTimeOut) {
  const Clock::time_point began = Clock::now();
  EXPECT_FALSE(ConditionVariable().wait_for(lock_, 20ms, never));
  EXPECT_GE(Clock::now() - began, 20ms);
  EXPECT_FALSE(StoppableConditionVariable().wait_for(lock_, {}, 20ms, never));
  EXPECT_GE(Clock::now() - began, 40ms);
}

TEST_F(Waiting, ADeadlineInThePastStillLooksAtTheCondition) {
  ConditionVariable().wait_until(lock_, Clock::time_point::min());
  EXPECT_TRUE(ConditionVariable().wait_for(lock_, -1h, [] { return true; }));
  EXPECT_TRUE(StoppableConditionVariable().wait_for(lock_, {}, -1h, [] { return true; }));
}

TEST_F(Waiting, ANotificationEndsAnEndlessWait) {
  StoppableConditionVariable changed;
  bool is_ready = false;
  const std::jthread notifier([&] {
    const std::lock_guard guard(mutex_);
    is_ready = true;
    changed.notify_one();
  });
  EXPECT_TRUE(changed.wait(lock_, {}, [&] { return is_ready; }));
}

TEST_F(Waiting, AStopEndsTheWaitAlsoIfItIsRequestedUnderTheWaitersMutex) {
  for (int round = 0; round < 200; ++round) {
    std::stop_source stop;
    const std::jthread stopper([&] {
      const std::lock_guard guard(mutex_);
      stop.request_stop();
    });
    EXPECT_FALSE(StoppableConditionVariable().wait_for(lock_, stop.get_token(), 24h, never));
  }
}

}  // namespace
}  // namespace conclave
