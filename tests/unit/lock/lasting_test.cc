// Locks on a lasting session.

#include <chrono>
#include <cstddef>
#include <future>
#include <memory>
#include <stop_token>
#include <thread>

#include <gtest/gtest.h>

#include "conclave/lock/multi_mutex.h"
#include "conclave/lock/mutex.h"
#include "conclave/lock/shared_mutex.h"
#include "conclave/session/session_core.h"
#include "conclave/session/session_machine.h"
#include "conclave/session/store_calls.h"

#include "tests/support/local_store.h"

namespace conclave {
namespace {

using namespace std::chrono_literals;

class LastingSession : public ::testing::Test {
 protected:
  static constexpr std::chrono::seconds kTtl{2};

  Instant now() { return store_.executor().now(); }
  void await_queue(std::size_t length) {
    while (Mutex::list(store_, "n").value().contenders.size() != length) {
      std::this_thread::sleep_for(1ms);
    }
  }
  void await_loss() {
    while (session_.valid()) std::this_thread::sleep_for(1ms);
  }
  std::future<Result<Lock>> wait_on_a_thread(const AcquireOptions& options = {}) {
    return std::async(std::launch::async, [this, options] { return mutex_.acquire(options); });
  }
  std::future<Result<Lock>> wait_with_a_handler(const AsyncOptions& options = {}) {
    const auto promise = std::make_shared<std::promise<Result<Lock>>>();
    mutex_.async_acquire(options,
                         [promise](Result<Lock> lock) { promise->set_value(std::move(lock)); });
    return promise->get_future();
  }

  test::LocalStore store_;
  Session other_ = Session::open(store_, {.ttl = 600s}).value();
  Session session_ = Session::open(store_, {.ttl = kTtl, .lasting = true}).value();
  Mutex mutex_{session_, "n"};
};

TEST_F(LastingSession, GivesNewLocksANewLeaseAndLeavesOldOnesLost) {
  SharedMutex shared(session_, "s");
  MultiMutex several(session_, {"a", "b"});
  const Lock former = mutex_.acquire().value();
  const LeaseId lease = session_.lease();
  store_.expire(lease);
  const Result<Lock> lock = mutex_.acquire();
  ASSERT_TRUE(lock) << lock.error().message;
  EXPECT_TRUE(lock->valid());
  EXPECT_FALSE(former.valid());
  EXPECT_TRUE(former.lost().stop_requested());
  EXPECT_TRUE(session_.valid());
  EXPECT_NE(session_.lease(), lease);
  EXPECT_TRUE(shared.try_acquire_shared());
  EXPECT_TRUE(several.acquire());
  ASSERT_TRUE(session_.close());
  await_queue(0);
  EXPECT_EQ(mutex_.acquire().error().reason, ErrorReason::session_closed);
}

// The store loses both leases, as in a wipe, so the lock looks free while its holder may still run.
TEST_F(LastingSession, AfterAWipeWaitersRequeueButGiveTheOldHolderTimeToStop) {
  const Lock holder = Mutex(other_, "n").acquire().value();
  auto blocking = wait_on_a_thread();
  await_queue(2);
  const Instant wiped_at = now();
  store_.expire(session_.lease());
  store_.expire(other_.lease());
  Lock first = blocking.get().value();
  EXPECT_GE(now() - wiped_at, session::requeue_delay(kTtl));

  auto handled = wait_with_a_handler();
  await_queue(2);
  const Instant replaced_at = now();
  store_.set_cluster_id(0xb);
  EXPECT_TRUE(handled.get().value().valid());
  EXPECT_GE(now() - replaced_at, session::requeue_delay(kTtl));
  EXPECT_EQ(first.why_lost().value().reason, ErrorReason::store_replaced);
}

TEST_F(LastingSession, AWaiterWhoseKeyIsDeletedQueuesAgainOnTheSameLease) {
  Lock holder = Mutex(other_, "n").acquire().value();
  const LeaseId lease = session_.lease();
  auto waiter = wait_with_a_handler();
  await_queue(2);
  const Delete erase{.key = Mutex::list(store_, "n").value().contenders.at(1).key};
  ASSERT_TRUE(session::commit(store_, {.success = {erase}}));
  await_queue(2);
  ASSERT_TRUE(holder.release());
  EXPECT_TRUE(waiter.get());
  EXPECT_EQ(session_.lease(), lease);
}

TEST_F(LastingSession, AWaiterWhoseKeyIsDeletedDelaysNoOtherLock) {
  Lock holder = Mutex(other_, "n").acquire().value();
  auto waiter = wait_on_a_thread();
  await_queue(2);
  const Delete erase{.key = Mutex::list(store_, "n").value().contenders.at(1).key};
  const Instant deleted_at = now();
  ASSERT_TRUE(session::commit(store_, {.success = {erase}}));
  while (Mutex::list(store_, "n").value().contenders.size() < 2) {
    EXPECT_TRUE(Mutex(session_, "free").try_acquire());
    std::this_thread::sleep_for(20ms);
  }
  EXPECT_GE(now() - deleted_at, session::requeue_delay(kTtl)) << "that wait itself pauses";
  ASSERT_TRUE(holder.release());
  EXPECT_TRUE(waiter.get());
}

TEST_F(LastingSession, ADeadlineDoesNotShortenTheRequeueDelay) {
  store_.expire(session_.lease());
  EXPECT_EQ(mutex_.try_acquire_for(300ms).error().code, Errc::timed_out);
  EXPECT_TRUE(Mutex::list(store_, "n").value().contenders.empty());
}

// The store gets no revocation during the outage, and its leases do not expire by themselves.
TEST_F(LastingSession, OutlastsAnOutageAndDoesNotWaitForItsFormerLease) {
  const Lock former = mutex_.acquire().value();
  store_.set_away(true);
  await_loss();
  auto waiter = wait_on_a_thread();
  auto late = wait_with_a_handler({.deadline = now() + 1100ms});
  EXPECT_EQ(mutex_.try_acquire_for(1100ms).error().code, Errc::unavailable);
  EXPECT_EQ(late.get().error().code, Errc::unavailable);
  store_.fail_revocations(1);
  store_.set_away(false);
  EXPECT_GT(waiter.get().value().fence(), former.fence());
}

TEST_F(LastingSession, AStopOrACloseEndsTheWaitForANewSession) {
  store_.set_away(true);
  await_loss();
  std::stop_source stop;
  auto blocking = wait_on_a_thread({.stop = stop.get_token()});
  auto handled = wait_with_a_handler({.stop = stop.get_token()});
  auto blocking_until_closed = wait_on_a_thread();
  auto handled_until_closed = wait_with_a_handler();
  stop.request_stop();
  EXPECT_EQ(blocking.get().error().code, Errc::cancelled);
  EXPECT_EQ(handled.get().error().code, Errc::cancelled);
  EXPECT_TRUE(session_.close());
  EXPECT_EQ(blocking_until_closed.get().error().reason, ErrorReason::session_closed);
  EXPECT_EQ(handled_until_closed.get().error().reason, ErrorReason::session_closed);
  store_.set_away(false);
}

TEST_F(LastingSession, AWaiterKeepsWaitingWhileTheStoreIsFull) {
  store_.set_full(true);
  store_.expire(session_.lease());
  await_loss();
  auto waiter = wait_on_a_thread();
  EXPECT_EQ(mutex_.try_acquire().error().code, Errc::resource_exhausted);
  EXPECT_EQ(mutex_.try_acquire_for(50ms).error().code, Errc::resource_exhausted);
  store_.set_full(false);
  EXPECT_TRUE(waiter.get());
}

TEST_F(LastingSession, TryAcquireDoesNotBlockDuringTheRequeueDelay) {
  store_.expire(session_.lease());
  EXPECT_EQ(mutex_.try_acquire().error().code, Errc::would_block);
  EXPECT_EQ(wait_with_a_handler({.deadline = now()}).get().error().code, Errc::would_block);
}

TEST_F(LastingSession, NextStateAfterALossReportsTheNewSession) {
  using enum SessionState;
  store_.set_away(true);
  await_loss();
  EXPECT_EQ(session_.next_state(lost, {}, now() + 10ms).error().code, Errc::timed_out);
  std::promise<Result<SessionState>> handled;
  session_.async_next_state(lost, {}, [&](auto state) { handled.set_value(std::move(state)); });
  store_.set_away(false);
  EXPECT_NE(session_.next_state(lost).value(), lost);
  EXPECT_NE(handled.get_future().get().value(), lost);
  ASSERT_TRUE(session_.close());
  EXPECT_EQ(session_.next_state(lost).error().reason, ErrorReason::session_closed);
}

TEST_F(LastingSession, NamesARestoreAsTheCauseOfItsLoss) {
  store_.back_up();
  const Lock holder = Mutex(other_, "n").acquire().value();
  auto waiter = wait_on_a_thread();
  await_queue(2);
  const auto first = session_.core();
  store_.restore();
  EXPECT_TRUE(waiter.get());
  EXPECT_EQ(first->why_lost().value().reason, ErrorReason::store_replaced);
}

TEST_F(LastingSession, NamesABlockedLoopAsTheCauseOfATimeout) {
  std::promise<void> unblock;
  store_.executor().post([until = unblock.get_future().share()] { until.wait(); });
  await_loss();
  EXPECT_EQ(mutex_.try_acquire_for(10ms).error().reason, ErrorReason::loop_blocked);
  unblock.set_value();
}

}  // namespace
}  // namespace conclave
