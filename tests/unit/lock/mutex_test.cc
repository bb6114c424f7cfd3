#include "conclave/lock/mutex.h"

#include <atomic>
#include <future>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/lock/detached_lock.h"
#include "conclave/lock/multi_mutex.h"
#include "conclave/lock/shared_mutex.h"
#include "conclave/session/store_calls.h"
#include "conclave/session/turn/key_break.h"

#include "tests/support/completion.h"
#include "tests/support/forgetful_store.h"
#include "tests/support/local_store.h"

namespace conclave {
namespace {

using namespace std::chrono_literals;

Session open(Store& store) {
  return Session::open(store).value();
}

TEST(Mutex, IsHeldUntilItIsReleased) {
  test::LocalStore store;
  Session session = open(store);
  Mutex mutex(session, "n", {.label = "test"});
  Result<Lock> lock = mutex.acquire();
  ASSERT_TRUE(lock);
  EXPECT_TRUE(lock->valid());
  EXPECT_GT(lock->fence().revision, 0);
  EXPECT_TRUE(lock->key().starts_with("n/"));
  EXPECT_EQ(mutex.try_acquire().error().code, Errc::would_block);
  EXPECT_TRUE(lock->release());
  EXPECT_FALSE(lock->valid());
  EXPECT_TRUE(lock->release()) << "a second time does nothing";
  const Result<Lock> next = mutex.try_acquire();
  ASSERT_TRUE(next);
  EXPECT_GT(next->fence(), lock->fence());
}

// The other cluster does not have the key either, but no client has deleted it.
TEST(Mutex, SaysThatAnotherClusterAnswers) {
  test::LocalStore store;
  Session session = open(store);
  Mutex mutex(session, "n");
  Result<Lock> lock = mutex.acquire();
  ASSERT_TRUE(lock);
  test::Completion<bool> lost;
  const std::stop_callback on_lost(lock->lost(), [&lost] { lost.set(true); });
  store.set_cluster_id(0xb);
  ASSERT_TRUE(Mutex::break_holder(store, "n", lock->fence(), {.force = true}));
  lost.wait();
  const Result<void> released = lock->release();
  ASSERT_FALSE(released);
  EXPECT_EQ(released.error().code, Errc::session_lost);
  EXPECT_NE(released.error().message.find("b instead of a"), std::string::npos);
}

TEST(Mutex, ABrokenLockIsLostButKeepsOthersOutUntilItIsReleased) {
  test::LocalStore store;
  Session session = open(store);
  Mutex mutex(session, "n");
  Result<Lock> lock = mutex.acquire();
  const Result<Lock> other = Mutex(session, "other").acquire();
  test::Completion<bool> lost;
  const std::stop_callback on_lost(lock->lost(), [&lost] { lost.set(true); });
  EXPECT_FALSE(session::advance_break(store, "n", lock->fence()).value());
  lost.wait();
  EXPECT_FALSE(lock->valid());
  EXPECT_EQ(mutex.try_acquire().error().code, Errc::would_block);
  EXPECT_EQ(lock->release().error().message, "somebody has broken the lock n");
  EXPECT_TRUE(session::advance_break(store, "n", lock->fence()).value());
  EXPECT_TRUE(mutex.try_acquire());
  EXPECT_TRUE(other->valid());
}

// Readers that join a queue one after another, each once the one before holds or waits.
class Readers {
 public:
  Readers(Session& session, const std::string& name) : mutex_(session, name) {}
  ~Readers() { stop_.request_stop(); }

  void add(test::LocalStore& store, std::size_t count) {
    for (; count > 0; --count) {
      mutex_.async_acquire_shared({.stop = stop_.get_token()}, [held = held_](auto lock) {
        if (lock) held->locks.push_back(*std::move(lock));
        if (lock) ++held->count;
      });
      // Each of the reader's few requests is queued at the store when the one before is answered.
      for (int i = 0; i < 8; ++i) session::read(store, {.key = "x"}).value();
    }
  }
  std::size_t holding() const { return held_->count; }

 private:
  struct Held {
    std::vector<ReadWriteLock> locks;
    std::atomic<std::size_t> count = 0;
  };
  SharedMutex mutex_;
  std::stop_source stop_;
  std::shared_ptr<Held> held_ = std::make_shared<Held>();
};

TEST(SharedMutex, AReaderFetchesNoMoreBehindTenTimesTheReaders) {
  for (const bool has_writer : {false, true}) {
    const auto bytes_of_next_74 = [has_writer](std::size_t earlier) {
      test::LocalStore store;
      Session session = open(store);
      std::optional<Lock> writer;
      if (has_writer) writer = Mutex(session, "n").acquire().value();
      Readers readers(session, "n");
      readers.add(store, earlier);
      const std::size_t before = store.bytes_fetched();
      readers.add(store, 74);
      const std::size_t bytes = store.bytes_fetched() - before;
      EXPECT_EQ(readers.holding(), has_writer ? 0 : earlier + 74);
      writer.reset();
      while (readers.holding() < earlier + 74) std::this_thread::sleep_for(1ms);
      return bytes;
    };
    EXPECT_LT(bytes_of_next_74(600), 2 * bytes_of_next_74(60)) << has_writer;
  }
}

TEST(SharedMutex, NoReaderPassesAWriterInACrowd) {
  test::LocalStore store;
  Session session = open(store);
  Readers first(session, "n");
  first.add(store, 80);
  // Two writers of another client. The readers' notes lead to the second, which then gives up.
  const auto write = [&](Op op) { session::commit(store, {.success = {std::move(op)}}).value(); };
  write(Put{"n/a", "", session.lease()});
  Readers second(session, "n");
  second.add(store, 80);
  write(Put{"n/b", "", session.lease()});
  second.add(store, 80);
  write(Delete{"n/b"});
  second.add(store, 80);
  EXPECT_EQ(first.holding(), 80U);
  EXPECT_EQ(second.holding(), 0U);
  EXPECT_EQ(SharedMutex(session, "n").try_acquire_shared().error().code, Errc::would_block);
  write(Delete{"n/a"});
  while (second.holding() < 240) std::this_thread::sleep_for(1ms);
  std::vector<ReadWriteLock> later;
  for (int i = 0; i < 40; ++i) {
    later.push_back(SharedMutex(session, "n").try_acquire_shared().value());
    EXPECT_TRUE(later.back().txn().then(Put{"data", "1"}).commit()) << "a note spoils no guard";
  }
}

TEST(Mutex, GoesToWhoAskedFirst) {
  test::LocalStore store;
  Session session = open(store);
  Mutex mutex(session, "n");
  std::optional<Lock> first = mutex.acquire().value();
  std::vector<int> order;
  std::vector<std::jthread> waiters;
  for (int i = 0; i < 3; ++i) {
    test::Completion<bool> waiting;
    waiters.emplace_back([&, i] {
      AcquireOptions options;
      options.on_wait = [&waiting](const WaitStatus&) { waiting.set(true); };
      options.status_interval = std::chrono::hours(1);
      const Lock lock = mutex.acquire(options).value();
      order.push_back(i);
    });
    waiting.wait();
  }
  first.reset();
  waiters.clear();
  EXPECT_EQ(order, (std::vector<int>{0, 1, 2}));
}

TEST(Mutex, ExcludesAsStdMutexDoes) {
  test::LocalStore store;
  Session session = open(store);
  Mutex mutex(session, "n");
  int count = 0;
  {
    std::vector<std::jthread> threads;
    for (int i = 0; i < 4; ++i) {
      threads.emplace_back([&] {
        for (int turn = 0; turn < 25; ++turn) {
          const std::lock_guard guard(mutex);
          ++count;
        }
      });
    }
  }
  EXPECT_EQ(count, 100);
}

TEST(Mutex, IsStdTimedLockable) {
  test::LocalStore store;
  Session session = open(store);
  Mutex a(session, "a");
  Mutex b(session, "a/b");
  const std::scoped_lock both(a, b);
  std::jthread([&a] {
    EXPECT_FALSE(a.try_lock());
    EXPECT_FALSE(a.try_lock_for(20ms));
    EXPECT_FALSE(a.try_lock_until(std::chrono::system_clock::now() + 20ms));
    const std::unique_lock timed(a, 20ms);
    EXPECT_FALSE(timed.owns_lock());
  }).join();
  EXPECT_TRUE(a.valid());
  EXPECT_GT(b.fence(), a.fence());
}

TEST(Mutex, LeavesNothingBehindAFailedWait) {
  test::LocalStore store;
  Session session = open(store);
  Mutex mutex(session, "n");
  const Lock lock = mutex.acquire().value();
  EXPECT_EQ(mutex.try_acquire_for(20ms).error().code, Errc::timed_out);
  EXPECT_EQ(Mutex::list(store, "n")->contenders.size(), 1U);

  std::stop_source stop;
  test::Completion<bool> waiting;
  std::jthread waiter([&] {
    AcquireOptions options;
    options.stop = stop.get_token();
    options.on_wait = [&waiting](const WaitStatus&) { waiting.set(true); };
    EXPECT_EQ(mutex.acquire(options).error().code, Errc::cancelled);
  });
  waiting.wait();
  stop.request_stop();
  waiter.join();
  EXPECT_EQ(Mutex::list(store, "n")->contenders.size(), 1U);
}

TEST(Mutex, TellsWhoWaitsForWhom) {
  test::LocalStore store;
  Session session = open(store);
  Mutex holder(session, "n", {.label = "rollout"});
  const Lock lock = holder.acquire().value();
  AcquireOptions options;
  options.deadline = BootClock::now() + 500ms;
  std::optional<WaitStatus> seen;
  const std::thread::id caller = std::this_thread::get_id();
  options.on_wait = [&](const WaitStatus& status) {
    EXPECT_EQ(std::this_thread::get_id(), caller);
    seen = status;
  };
  EXPECT_EQ(Mutex(session, "n").acquire(options).error().code, Errc::timed_out);
  ASSERT_TRUE(seen);
  EXPECT_EQ(seen->position, 2);
  EXPECT_EQ(seen->holder->info->label, "rollout");
  EXPECT_EQ(seen->holder->key, lock.key());
}

TEST(Mutex, AnOperatorTakesItFromThatHolderOnly) {
  test::LocalStore store;
  Session session = open(store);
  Mutex mutex(session, "n");
  Lock lock = mutex.acquire().value();
  EXPECT_EQ(Mutex::break_holder(store, "n", {lock.revision() + 1}).error().code, Errc::not_held);
  EXPECT_TRUE(lock.valid());
  test::Completion<bool> lost;
  const std::stop_callback on_lost(lock.lost(), [&lost] { lost.set(true); });
  EXPECT_TRUE(Mutex::break_holder(store, "n", lock.fence(), {.force = true}));
  lost.wait();
  EXPECT_FALSE(lock.valid());
  EXPECT_EQ(lock.release().error().code, Errc::not_held);
  const Result<TxnResult> late = lock.txn().then(Put{.key = "x", .value = "1"}).commit();
  EXPECT_EQ(late.error().code, Errc::not_held);
}

TEST(Mutex, ALostSessionEndsLocksAndWaits) {
  test::LocalStore store;
  Session session = open(store);
  Mutex mutex(session, "n");
  Lock lock = mutex.acquire().value();
  test::Completion<bool> waiting;
  std::jthread waiter([&] {
    AcquireOptions options;
    options.on_wait = [&waiting](const WaitStatus&) { waiting.set(true); };
    EXPECT_EQ(mutex.acquire(options).error().code, Errc::session_lost);
  });
  waiting.wait();
  EXPECT_TRUE(session.close());
  waiter.join();
  EXPECT_TRUE(lock.lost().stop_requested());
  EXPECT_EQ(lock.release().error().code, Errc::session_lost);
  EXPECT_EQ(mutex.acquire().error().code, Errc::session_lost);
  EXPECT_THROW(mutex.lock(), Failure);
}

TEST(Mutex, GuardedTransactionsTellTheGuardFromTheirConditions) {
  test::LocalStore store;
  Session session = open(store);
  Mutex mutex(session, "n");
  Lock lock = mutex.acquire().value();
  const Put write{.key = "x", .value = "1"};
  EXPECT_EQ(lock.txn().when(created_at("x", 99)).then(write).commit().error().code, Errc::mismatch);
  const Result<TxnResult> otherwise =
      lock.txn().when(created_at("x", 99)).otherwise(write).commit();
  ASSERT_TRUE(otherwise);
  EXPECT_FALSE(otherwise->succeeded);
  const Result<TxnResult> written = lock.txn().then(write).commit();
  ASSERT_TRUE(written);
  EXPECT_TRUE(written->succeeded);
  EXPECT_GT(written->revision, otherwise->revision);
  EXPECT_TRUE(lock.release());
  EXPECT_EQ(lock.txn().otherwise(write).commit().error().code, Errc::not_held);
}

TEST(Mutex, AReleaseWithoutAnAnswerIsUnknownAndNotHeld) {
  test::LocalStore store;
  Session session = open(store);
  Mutex mutex(session, "n");
  Lock lock = mutex.acquire().value();
  store.set_away(true);
  EXPECT_EQ(lock.release(50ms).error().code, Errc::unknown_outcome);
  EXPECT_FALSE(lock.valid());
  store.set_away(false);
  EXPECT_TRUE(mutex.try_acquire_for(30s)) << "the session goes on removing the key";
}

TEST(DetachedLock, ARefusalAfterAnUnansweredWriteIsAnUnknownOutcome) {
  test::LocalStore store;
  Session session = open(store);
  const std::string token = DetachedLock::acquire(session, "n", {.ttl = 1h}).value().token;
  store.fail_transactions({Errc::unknown_outcome, Errc::permission_denied});
  EXPECT_EQ(DetachedLock::downgrade(store, "n", token, 1min).error().code, Errc::unknown_outcome);
  store.fail_transactions({Errc::unavailable, Errc::permission_denied});
  EXPECT_EQ(DetachedLock::downgrade(store, "n", token, 1min).error().code, Errc::permission_denied);
}

TEST(Mutex, NeedsAName) {
  test::LocalStore store;
  Session session = open(store);
  EXPECT_EQ(Mutex(session, "").acquire().error().code, Errc::invalid_argument);
}

TEST(Mutex, TakesADeadlineOnAnyClock) {
  test::LocalStore store;
  Session session = open(store);
  Mutex mutex(session, "n");
  using Steady = std::chrono::steady_clock;
  const Lock lock = mutex.try_acquire_for(Timeout::until(Steady::time_point::max())).value();
  const auto end = Steady::now() + 50ms;
  EXPECT_FALSE(mutex.try_acquire_for(Timeout::until(end)));
  EXPECT_GE(Steady::now(), end);
}

template <class AnyMutex>
void expect_answers_on_any_thread() {
  test::LocalStore store;
  Session session = open(store);
  AnyMutex mutex(session, "n");
  EXPECT_FALSE(mutex.valid());
  EXPECT_EQ(mutex.fence(), Fence());
  EXPECT_TRUE(mutex.lost().stop_requested());
  const std::lock_guard held(mutex);
  const auto is_valid_elsewhere = [&] {
    return std::async(std::launch::async, [&] { return mutex.valid(); }).get();
  };
  EXPECT_TRUE(is_valid_elsewhere());
  test::Completion<Fence> lost;
  const std::stop_callback on_lost(mutex.lost(), [&] { lost.set(mutex.fence()); });
  ASSERT_TRUE(Mutex::break_holder(store, "n", mutex.fence(), {.force = true}));
  EXPECT_EQ(lost.wait(), mutex.fence());
  const std::jthread next([&] {
    const std::lock_guard own(mutex);
    EXPECT_TRUE(mutex.valid());
    EXPECT_FALSE(is_valid_elsewhere()) << "that thread may work for the former holder";
  });
}

TEST(Mutex, AnswersOnAnyThread) {
  expect_answers_on_any_thread<Mutex>();
  expect_answers_on_any_thread<SharedMutex>();
}

TEST(Mutex, WritesNothingWithoutALock) {
  test::LocalStore store;
  Session session = open(store);
  Mutex mutex(session, "n");
  const auto write = [&] { return mutex.txn().then(Put{.key = "k"}).commit().error().code; };
  EXPECT_EQ(write(), Errc::not_held);
  const std::lock_guard held(mutex);
  EXPECT_EQ(std::async(std::launch::async, write).get(), Errc::not_held);
}

TEST(Mutex, ALastCommitNeedsNoFurtherRequest) {
  test::LocalStore store;
  Session session = open(store);
  Mutex mutex(session, "n");
  Lock lock = mutex.acquire().value();
  const GuardedTxn last = lock.txn().then(Put{.key = "k"});
  EXPECT_EQ(last.commit_and_release().value().results.size(), 1U);
  store.set_away(true);
  EXPECT_TRUE(lock.release());
  EXPECT_EQ(last.commit_and_release().error().code, Errc::not_held);
  store.set_away(false);
  const Lock next = mutex.try_acquire().value();
  EXPECT_EQ(next.revision(), lock.revision() + 2);
  EXPECT_EQ(next.key(), lock.key()) << "only a key that went at the first attempt is used again";
  EXPECT_FALSE(lock.lost().stop_requested());
}

TEST(Mutex, ALastCommitThatFailsStillReleases) {
  test::LocalStore store;
  Session session = open(store);
  Mutex mutex(session, "n");
  for (const Errc code : {Errc::unknown_outcome, Errc::unavailable, Errc::permission_denied}) {
    const std::lock_guard held(mutex);
    store.fail_transactions({code});
    EXPECT_EQ(mutex.txn().then(Put{.key = "k"}).commit_and_release().error().code, code);
    EXPECT_FALSE(mutex.valid());
    EXPECT_TRUE(Mutex::list(store, "n").value().contenders.empty());
  }
  const Lock lock = mutex.acquire().value();
  std::stop_source stop;
  stop.request_stop();
  test::Completion<Result<TxnResult>> done;
  lock.txn().async_commit_and_release(
      {.stop = stop.get_token()}, [&](Result<TxnResult> result) { done.set(std::move(result)); });
  EXPECT_EQ(done.wait().error().code, Errc::cancelled);
  EXPECT_TRUE(mutex.try_acquire_for(60s));
}

TEST(Mutex, AShortTimeOutGetsAFreeLockAndEndsInAnOutage) {
  test::LocalStore store;
  Session session = open(store);
  store.executor().post([] { std::this_thread::sleep_for(30ms); });
  EXPECT_TRUE(Mutex(session, "n").try_acquire_for(5ms));
  store.executor().post([] { std::this_thread::sleep_for(30ms); });
  test::Completion<bool> granted;
  Mutex(session, "m")
      .async_acquire({.deadline = BootClock::now() + 5ms},
                     [&](const Result<Lock>& lock) { granted.set(lock.has_value()); });
  EXPECT_TRUE(granted.wait());
  store.set_away(true);
  const Instant began = BootClock::now();
  EXPECT_EQ(Mutex(session, "o").try_acquire_for(5ms).error().code, Errc::timed_out);
  EXPECT_LT(BootClock::now() - began, 4s);
  store.set_away(false);
}

template <class Call>
ErrorReason reason_of_failure(Call call) {
  try {
    call();
  } catch (const Failure& failure) {
    return failure.error().reason;
  }
  return ErrorReason::none;
}

TEST(Mutex, AThreadDoesNotWaitForALockThatOnlyItCanUnlock) {
  constexpr ErrorReason kDeadlock = ErrorReason::would_deadlock;
  test::LocalStore store;
  Session session = open(store);
  Session other = open(store);
  Mutex mutex(session, "n");
  SharedMutex shared(other, "n");
  mutex.lock();
  EXPECT_EQ(reason_of_failure([&] { mutex.lock(); }), kDeadlock);
  EXPECT_EQ(reason_of_failure([&] { Mutex(other, "n").lock(); }), kDeadlock);
  EXPECT_EQ(reason_of_failure([&] { shared.lock_shared(); }), kDeadlock);
  EXPECT_EQ(mutex.acquire().error().reason, kDeadlock);
  EXPECT_EQ(MultiMutex(session, {"a", "n"}).acquire().error().reason, kDeadlock);
  EXPECT_FALSE(mutex.try_lock());
  EXPECT_TRUE(mutex.valid());
  mutex.unlock();

  shared.lock_shared();
  EXPECT_EQ(reason_of_failure([&] { shared.lock(); }), kDeadlock);
  EXPECT_TRUE(shared.acquire_shared()) << "readers are not in each other's way";
  shared.unlock_shared();
  EXPECT_TRUE(mutex.acquire());
}

TEST(Mutex, AThreadWaitsForTheSameNameInAnotherStore) {
  test::LocalStore first;
  test::LocalStore second;
  Session here = open(first);
  Session there = open(second);
  Mutex own(here, "n");
  const std::lock_guard held(own);
  Lock ahead = Mutex(there, "n").acquire().value();
  const auto let_in = [&](const WaitStatus&) { EXPECT_TRUE(ahead.release()); };
  EXPECT_TRUE(Mutex(there, "n").acquire(AcquireOptions{.on_wait = let_in}));
}

TEST(Mutex, RefusesTheNamesOfOtherRecipes) {
  constexpr Errc kInvalid = Errc::invalid_argument;
  test::LocalStore store;
  Session session = open(store);
  EXPECT_EQ(Mutex(session, "+svc").acquire().error().code, kInvalid);
  EXPECT_EQ(SharedMutex(session, "+svc").try_acquire_shared().error().code, kInvalid);
  EXPECT_EQ(MultiMutex(session, {"a", "+svc"}).acquire().error().code, kInvalid);
  EXPECT_EQ(DetachedLock::acquire(session, "+svc", {.ttl = 1h}).error().code, kInvalid);
  test::Completion<Errc> refused;
  Mutex(session, "+svc").async_acquire({}, [&](const Result<Lock>& lock) {
    refused.set(lock.error().code);
  });
  EXPECT_EQ(refused.wait(), kInvalid);
  EXPECT_TRUE(Mutex(session, "a+b").acquire());
}

class LateWriteTest : public ::testing::Test {
 protected:
  template <class Handle>
  void write_without_answer(const Handle& handle) {
    lossy_.delay_next("k");
    EXPECT_EQ(handle.txn().then(Put{"k", "late"}).commit().error().code, Errc::unknown_outcome);
  }
  std::string value_after_delivery() {
    lossy_.deliver_delayed();
    const GetResult read = session::read(store_, {.key = "k"}).value();
    return read.kvs.empty() ? "none" : read.kvs.front().value;
  }

  test::LocalStore store_;
  test::ForgetfulStore lossy_{store_};
  Session session_ = open(lossy_);
};

TEST_F(LateWriteTest, ItUndoesNeitherALaterDeleteNorALaterPut) {
  Lock lock = Mutex(session_, "n").acquire().value();
  write_without_answer(lock);
  ASSERT_TRUE(lock.txn().then(Delete{"k"}).commit());
  EXPECT_EQ(value_after_delivery(), "none");

  write_without_answer(lock);
  test::Completion<bool> written;
  lock.txn().then(Put{"k", "new"}).async_commit({}, [&](const Result<TxnResult>& answer) {
    written.set(answer.has_value());
  });
  ASSERT_TRUE(written.wait());
  EXPECT_EQ(value_after_delivery(), "new");

  const int sent = lossy_.writes_sent();
  EXPECT_TRUE(lock.txn().then(Put{"k", "next"}).commit());
  EXPECT_EQ(lossy_.writes_sent(), sent + 1)
      << "only the first write after a lost answer costs more";
  EXPECT_TRUE(lock.release());
}

TEST_F(LateWriteTest, TheOrderSurvivesALateRewriteOfTheHoldersKey) {
  const Lock lock = Mutex(session_, "n").acquire().value();
  write_without_answer(lock);
  lossy_.lose_answers("n/");
  EXPECT_FALSE(lock.txn().then(Put{"k", "unsent"}).commit());
  EXPECT_EQ(lock.txn().when(exists("k")).then(Put{"k"}).commit().error().code, Errc::mismatch);
  ASSERT_TRUE(lock.txn().then(Put{"k", "new"}).commit());
  lossy_.deliver_delayed();
  EXPECT_EQ(session::read(store_, {.key = "k"}).value().kvs.at(0).value, "new");
}

TEST_F(LateWriteTest, AWriterKeepsWritingUntilItsDowngrade) {
  ReadWriteLock lock = SharedMutex(session_, "n").acquire().value();
  const GuardedTxn prepared = lock.txn().then(Put{"other"});
  write_without_answer(lock);
  ASSERT_TRUE(lock.txn().then(Put{"k", "new"}).commit());
  EXPECT_EQ(value_after_delivery(), "new");
  EXPECT_TRUE(prepared.commit());
  EXPECT_TRUE(session::commit(store_, {.compares = {lock.guard().compare()}}).value().succeeded);
  ASSERT_TRUE(lock.downgrade());
  EXPECT_TRUE(lock.txn().then(Get{"k"}).commit());
  EXPECT_EQ(prepared.commit().error().code, Errc::not_held);
}

TEST_F(LateWriteTest, AWritersLastCommitFollowsIt) {
  const ReadWriteLock lock = SharedMutex(session_, "n").acquire().value();
  write_without_answer(lock);
  ASSERT_TRUE(lock.txn().then(Put{"k", "new"}).commit());
  ASSERT_TRUE(lock.txn().then(Put{"k", "last"}).commit_and_release());
  EXPECT_EQ(value_after_delivery(), "last");
}

TEST_F(LateWriteTest, OnlyADowngradeFailsAWritersPreparedLastCommit) {
  for (const bool downgrades : {false, true}) {
    ReadWriteLock lock = SharedMutex(session_, "n").acquire().value();
    const GuardedTxn last = lock.txn().then(Put{"k", "last"});
    write_without_answer(lock);
    ASSERT_TRUE(lock.txn().then(Put{"k", "new"}).commit());
    ASSERT_TRUE(!downgrades || lock.downgrade());
    EXPECT_EQ(last.commit_and_release().has_value(), !downgrades);
    EXPECT_EQ(value_after_delivery(), downgrades ? "new" : "last");
  }
}

}  // namespace
}  // namespace conclave
