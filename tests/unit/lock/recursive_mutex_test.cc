#include "conclave/lock/recursive_mutex.h"

#include <algorithm>
#include <chrono>
#include <future>
#include <mutex>
#include <optional>
#include <random>
#include <stop_token>
#include <thread>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/lock/shared_mutex.h"
#include "conclave/session/store_calls.h"

#include "tests/support/completion.h"
#include "tests/support/forgetful_store.h"
#include "tests/support/local_store.h"

namespace conclave {
namespace {

class RecursiveMutexTest : public ::testing::Test {
 protected:
  bool is_held() { return !Mutex::list(store_, "n").value().contenders.empty(); }
  Errc refusal_of_another_thread() {
    return std::async(std::launch::async, [this] { return mutex_.try_acquire().error().code; })
        .get();
  }

  test::LocalStore store_;
  test::ForgetfulStore counted_{store_};
  Session session_ =
      Session::open(counted_, {.ttl = std::chrono::seconds(600), .lasting = true}).value();
  RecursiveMutex mutex_{session_, "n"};
};

TEST_F(RecursiveMutexTest, EveryFormNestsWithoutTheStore) {
  const Lock outer = mutex_.acquire().value();
  const int sent = counted_.writes_sent();
  store_.set_away(true);
  {
    const std::lock_guard guarded(mutex_);
    const std::unique_lock tried(mutex_, std::try_to_lock);
    const std::unique_lock timed(mutex_, std::chrono::seconds(1));
    EXPECT_TRUE(tried && timed);
    EXPECT_EQ(mutex_.fence(), outer.fence());
    EXPECT_EQ(mutex_.acquire(std::stop_token()).value().fence(), outer.fence());
    EXPECT_EQ(mutex_.try_acquire().value().key(), outer.key());
    EXPECT_TRUE(RecursiveMutex(session_, "n").acquire().value().release());
  }
  store_.set_away(false);
  EXPECT_EQ(counted_.writes_sent(), sent);
  EXPECT_TRUE(outer.valid());
}

TEST_F(RecursiveMutexTest, IsHeldUntilAllLevelsHaveEndedInAnyOrderAndWay) {
  std::mt19937 random(1);  // NOLINT: a fixed seed repeats a failure
  for (int round = 0; round < 40; ++round) {
    std::vector<Lock> levels;
    for (int i = 0; i <= round % 5; ++i) levels.push_back(mutex_.acquire().value());
    std::ranges::shuffle(levels, random);
    for (Lock& level : levels) {
      ASSERT_TRUE(level.valid() && is_held()) << round;
      test::Completion<bool> ended;
      switch (random() % 4) {
        case 0:
          ended.set(level.release() && level.release());
          break;
        case 1:
          level.async_release([&](const Result<void>& done) { ended.set(done.has_value()); });
          break;
        case 2:
          ended.set(level.txn().then(Put{.key = "k"}).commit_and_release().has_value());
          break;
        default:
          std::jthread([&, moved = std::move(level)] { ended.set(moved.valid()); }).join();
          ASSERT_TRUE(ended.wait()) << round;
          continue;
      }
      ASSERT_TRUE(ended.wait()) << round;
      ASSERT_FALSE(level.valid()) << round;
    }
    ASSERT_FALSE(is_held()) << round;
  }
}

TEST_F(RecursiveMutexTest, AssigningToALevelEndsOnlyThatLevel) {
  Lock level = mutex_.acquire().value();
  level = mutex_.acquire().value();
  EXPECT_TRUE(level.valid());
  EXPECT_TRUE(level.release());
  EXPECT_FALSE(is_held());
}

TEST_F(RecursiveMutexTest, NoOtherThreadInheritsTheLock) {
  // The next thread is likely to get the id of this one.
  Lock lock = std::async(std::launch::async, [this] { return mutex_.acquire().value(); }).get();
  EXPECT_EQ(refusal_of_another_thread(), Errc::would_block);
  EXPECT_FALSE(mutex_.try_lock());
  ASSERT_TRUE(lock.release());
  const std::lock_guard own(mutex_);
  EXPECT_EQ(refusal_of_another_thread(), Errc::would_block);
}

TEST_F(RecursiveMutexTest, ItsOwnerDoesNotWaitForItselfThroughOtherMutexes) {
  Session other = Session::open(store_).value();
  Mutex plain(session_, "n");
  {
    const Lock lock = mutex_.acquire().value();
    EXPECT_EQ(plain.acquire().error().reason, ErrorReason::would_deadlock);
    EXPECT_EQ(SharedMutex(session_, "n").acquire_shared().error().reason,
              ErrorReason::would_deadlock);
    EXPECT_EQ(RecursiveMutex(other, "n").acquire().error().reason, ErrorReason::would_deadlock);
  }
  const std::lock_guard held(plain);
  EXPECT_EQ(mutex_.acquire().error().reason, ErrorReason::would_deadlock);
}

TEST_F(RecursiveMutexTest, ALossShowsAtEveryLevelUntilAllAreReleased) {
  Lock outer = mutex_.acquire().value();
  Lock inner = mutex_.acquire().value();
  test::Completion<bool> lost;
  const std::stop_callback on_lost(inner.lost(), [&lost] { lost.set(true); });
  ASSERT_TRUE(Mutex::break_holder(store_, "n", outer.fence(), {.force = true}));
  lost.wait();
  EXPECT_TRUE(outer.lost().stop_requested());
  EXPECT_FALSE(outer.valid() || inner.valid());
  EXPECT_EQ(mutex_.acquire().error().code, Errc::not_held);
  EXPECT_THROW(mutex_.lock(), Failure);
  EXPECT_EQ(inner.release().error().code, Errc::not_held);
  EXPECT_EQ(mutex_.try_acquire().error().code, Errc::not_held);
  EXPECT_EQ(outer.release().error().code, Errc::not_held);
  EXPECT_GT(mutex_.acquire().value().fence(), outer.fence());
}

TEST_F(RecursiveMutexTest, AStopEndsANestedAcquisitionToo) {
  const Lock outer = mutex_.acquire().value();
  std::stop_source stop;
  stop.request_stop();
  EXPECT_EQ(mutex_.acquire(stop.get_token()).error().code, Errc::cancelled);
  EXPECT_TRUE(outer.valid());
}

}  // namespace
}  // namespace conclave
