// The semaphore on real stores, in real time. After each test the store's own history has to show
// that no limit was ever exceeded.

#include "conclave/semaphore/semaphore.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/base/bytes.h"
#include "conclave/client/client.h"
#include "conclave/semaphore/entries.h"

#include "tests/support/forgetful_store.h"
#include "tests/support/process.h"
#include "tests/support/semaphore_checker.h"
#include "tests/system/recipes/shared_store.h"

namespace conclave {
namespace {

using namespace std::chrono_literals;
using test::wait_until;

class SemaphoreStoresTest : public ::testing::Test {
 protected:
  static void SetUpTestSuite() { store_ = test::SharedStore::start(CONCLAVE_PEERS_DIR); }
  static void TearDownTestSuite() { store_.reset(); }

  void SetUp() override {
    if (!store_) GTEST_SKIP() << "no etcd in " CONCLAVE_PEERS_DIR;
    name_ = ::testing::UnitTest::GetInstance()->current_test_info()->name();
    client_.emplace(store_->connect());
    session_.emplace(Session::open(*client_).value());
  }
  void TearDown() override {
    if (!store_) return;
    const semaphore::Keys keys(name_);
    const auto only_the_limit_is_left = [&] {
      const GetResult left =
          client_->get({.key = keys.root, .range_end = prefix_end(keys.root)}).value();
      return left.kvs.size() == 1 && left.kvs.front().key == keys.limit;
    };
    EXPECT_TRUE(wait_until(only_the_limit_is_left));
    check_history(keys);
  }

  SemaphoreState state() { return Semaphore::status(*client_, name_).value(); }
  void set_limit(const SemaphoreLimit& limit) {
    const Result<void> set = Semaphore::set_limit(*client_, name_, limit);
    ASSERT_TRUE(set) << set.error().message;
  }
  bool await_queue(std::size_t length) {
    return wait_until([&] { return state().queue.size() == length; });
  }
  // Starts a process that holds the permit of the run "job", and kills it. Returns its lease, which
  // then still has its time to live.
  LeaseId hold_and_die(const std::string& kind) {
    std::vector<std::string> words{PERMIT_HOLDER, name_, kind};
    words.insert(words.end(), store_->endpoints().begin(), store_->endpoints().end());
    test::Process holder(words, scratch_.path() / "holder");
    EXPECT_TRUE(wait_until([&] { return holder.output().ends_with('\n'); }));
    return std::stoll(holder.output().substr(std::string("lease ").size()));
  }

  static std::unique_ptr<test::SharedStore> store_;
  std::string name_;
  std::optional<Client> client_;
  std::optional<Session> session_;
  test::TempDir scratch_;

 private:
  // Gives the checker of the simulation all that has ever happened to the semaphore.
  void check_history(const semaphore::Keys& keys) {
    sim::SemaphoreChecker checker(
        name_, [] { return Instant(std::chrono::system_clock::now().time_since_epoch()); },
        [](const std::string& violation) { ADD_FAILURE() << violation; });
    const std::string last = keys.root + "the end of the test";
    ASSERT_TRUE(client_->put(last, ""));
    Watcher history =
        client_->watch({.key = keys.root, .range_end = prefix_end(keys.root), .start_revision = 1});
    std::vector<Event> revision;
    for (;;) {
      const Result<WatchNotice> notice = history.next({}, 30s);
      ASSERT_TRUE(notice) << notice.error().message;
      for (const Event& event : notice->events) {
        if (!revision.empty() && revision.front().kv.mod_revision != event.kv.mod_revision) {
          checker.changed(std::exchange(revision, {}));
        }
        if (event.kv.key == last) return;
        revision.push_back(event);
      }
    }
  }
};

std::unique_ptr<test::SharedStore> SemaphoreStoresTest::store_;

TEST_F(SemaphoreStoresTest, KeepsEachLimitWhileManyContendAndItChanges) {
  constexpr int kClients = 4;
  constexpr int kThreads = 20;
  constexpr int kPermits = 6;  // of each thread
  const std::vector<std::int64_t> totals{2, 6, 3, 5, 2, 4};
  set_limit({.total = {3}, .zone = Share{2}});
  std::vector<Client> clients;
  for (int i = 0; i < kClients; ++i) clients.push_back(store_->connect());
  std::atomic<int> granted = 0;
  std::atomic<int> holding = 0;
  std::atomic<int> most = 0;
  std::vector<std::jthread> threads;
  for (int i = 0; i < kThreads; ++i) {
    threads.emplace_back([&, i] {
      const std::vector<std::string> zones{"", "a", "b"};
      Session session = Session::open(clients.at(i % kClients)).value();
      Semaphore semaphore(session, name_);
      for (int turn = 0; turn < kPermits; ++turn) {
        Result<Permit> permit = semaphore.acquire({.weight = 1 + i % 2, .zone = zones.at(i % 3)});
        ASSERT_TRUE(permit) << permit.error().message;
        const int together = ++holding;
        for (int seen = most; seen < together && !most.compare_exchange_weak(seen, together);) {
        }
        ++granted;
        EXPECT_TRUE(permit->txn().then(Put{.key = "work", .value = "done"}).commit());
        --holding;
        EXPECT_TRUE(permit->release());
      }
    });
  }
  int phase = 0;
  for (const std::int64_t total : totals) {
    set_limit({.total = {total}, .zone = Share{2}});
    const int next = ++phase * kThreads * kPermits / static_cast<int>(totals.size() + 1);
    ASSERT_TRUE(wait_until([&] { return granted >= next; })) << granted << " permits at " << total;
  }
  threads.clear();
  EXPECT_EQ(granted, kThreads * kPermits);
  EXPECT_GT(most, 1) << "nobody held beside another";
  EXPECT_LE(most, 6);
}

TEST_F(SemaphoreStoresTest, ALowerLimitTakesNothingAwayAndAHigherOneWakes) {
  set_limit({.total = {2}});
  Semaphore semaphore(*session_, name_);
  Permit first = semaphore.acquire().value();
  Permit second = semaphore.acquire().value();
  set_limit({.total = {1}});
  EXPECT_TRUE(first.valid() && second.valid());
  EXPECT_TRUE(first.release());
  EXPECT_EQ(semaphore.try_acquire().error().code, Errc::would_block) << "one still holds";
  std::jthread waiter([&] {
    Result<Permit> third = semaphore.acquire({.deadline = BootClock::now() + 30s});
    EXPECT_TRUE(third) << third.error().message;
  });
  ASSERT_TRUE(await_queue(1));
  set_limit({.total = {2}});
  waiter.join();
  EXPECT_TRUE(second.valid());
}

TEST_F(SemaphoreStoresTest, AFullZoneKeepsNobodyOfAnotherWaiting) {
  set_limit({.total = {3}, .zone = Share{1}});
  Semaphore semaphore(*session_, name_);
  Permit a = semaphore.acquire({.zone = "a"}).value();
  std::jthread next_of_a([&] { EXPECT_TRUE(semaphore.acquire({.zone = "a"})); });
  ASSERT_TRUE(await_queue(1));
  EXPECT_EQ(semaphore.try_acquire({.zone = "a"}).error().code, Errc::would_block);
  const Result<Permit> b = semaphore.try_acquire({.zone = "b"});
  EXPECT_TRUE(b) << b.error().message;
  EXPECT_TRUE(a.release());
}

TEST_F(SemaphoreStoresTest, AHeavyOneGetsItsTurnBesideAStreamOfLightOnes) {
  set_limit({.total = {2}});
  std::atomic<bool> served = false;
  std::atomic<int> light = 0;
  std::vector<std::jthread> stream;
  for (int i = 0; i < 4; ++i) {
    stream.emplace_back([&] {
      Semaphore semaphore(*session_, name_);
      while (!served) {
        const Result<Permit> permit = semaphore.acquire();
        ASSERT_TRUE(permit) << permit.error().message;
        ++light;
      }
    });
  }
  EXPECT_TRUE(wait_until([&] { return light > 4; }));
  const Result<Permit> heavy =
      Semaphore(*session_, name_).acquire({.weight = 2, .deadline = BootClock::now() + 30s});
  served = true;
  EXPECT_TRUE(heavy) << heavy.error().message;
}

TEST_F(SemaphoreStoresTest, WhoComesWithTheIdOfAKilledHolderGoesOnWhereItStopped) {
  set_limit({.total = {1}});
  hold_and_die("leased");
  Semaphore semaphore(*session_, name_);
  Result<Permit> next = semaphore.acquire({.id = "job", .deadline = BootClock::now() + 30s});
  ASSERT_TRUE(next) << next.error().message;
  EXPECT_TRUE(next->taken_up());
  EXPECT_EQ(next->checkpoint().value(), "half");
  EXPECT_TRUE(next->release());
  Permit anew = semaphore.acquire({.id = "job"}).value();
  EXPECT_FALSE(anew.taken_up()) << "that run is finished";
  EXPECT_TRUE(anew.release());
}

TEST_F(SemaphoreStoresTest, ADurablePermitOutlivesItsProcessAndItsLease) {
  set_limit({.total = {1}});
  const LeaseId lease = hold_and_die("durable");
  ASSERT_TRUE(wait_until([&] {
    const Result<LeaseInfo> info = client_->lease_info(lease);
    return info && info->remaining < 0s;
  }));
  Semaphore semaphore(*session_, name_);
  EXPECT_EQ(semaphore.try_acquire().error().code, Errc::would_block);
  Result<Permit> again = semaphore.acquire({.id = "job", .durable = true});
  ASSERT_TRUE(again) << again.error().message;
  EXPECT_TRUE(again->taken_up());
  EXPECT_EQ(again->checkpoint().value(), "half");
  EXPECT_TRUE(again->release());
  EXPECT_TRUE(semaphore.try_acquire());
}

TEST_F(SemaphoreStoresTest, FailuresCloseItAndAnOperatorOpensIt) {
  set_limit({.total = {2}, .failure_budget = 2});
  Semaphore semaphore(*session_, name_);
  {
    Permit fails = semaphore.acquire({.id = "web-1"}).value();
    ASSERT_TRUE(fails.fail("exit status 1"));
  }
  EXPECT_TRUE(semaphore.acquire()) << "one failure is within the budget";
  Session other = Session::open(*client_).value();
  const Permit dies = Semaphore(other, name_).acquire().value();
  ASSERT_TRUE(other.close());
  std::jthread waiter([&] { EXPECT_TRUE(semaphore.acquire()); });
  ASSERT_TRUE(wait_until([&] { return state().frozen; }));
  EXPECT_EQ(state().failures, 2);
  EXPECT_EQ(state().holders.size(), 0U);
  // The waiter may still be about to count the failures.
  EXPECT_TRUE(
      wait_until([&] { return semaphore.try_acquire().error().message == name_ + " is frozen"; }));
  ASSERT_TRUE(Semaphore::unfreeze(*client_, name_));
  waiter.join();
  EXPECT_EQ(state().unfinished.at(0).reason, "exit status 1");
  EXPECT_TRUE(Semaphore::forget(*client_, name_, "web-1"));
}

TEST_F(SemaphoreStoresTest, AFrozenOneLetsNobodyInUntilItThaws) {
  set_limit({.total = {2}});
  Semaphore semaphore(*session_, name_);
  const Permit held = semaphore.acquire().value();
  ASSERT_TRUE(Semaphore::freeze(*client_, name_, "a bad release"));
  EXPECT_TRUE(held.valid());
  EXPECT_EQ(semaphore.try_acquire().error().code, Errc::would_block);
  std::jthread waiter([&] { EXPECT_TRUE(semaphore.acquire()); });
  ASSERT_TRUE(await_queue(1));
  EXPECT_EQ(state().frozen_reason, "a bad release");
  ASSERT_TRUE(Semaphore::unfreeze(*client_, name_));
}

TEST_F(SemaphoreStoresTest, AnUnknownOutcomeIsCalledUnknown) {
  set_limit({.total = {1}});
  const semaphore::Keys keys(name_);
  test::ForgetfulStore forgetful(client_->store());
  Session session = Session::open(forgetful).value();
  Semaphore semaphore(session, name_);
  forgetful.lose_answers(keys.holders);
  Permit permit = semaphore.acquire({.id = "job"}).value();
  EXPECT_FALSE(permit.taken_up()) << "the permit is its own";
  ASSERT_EQ(state().holders.size(), 1U);

  forgetful.lose_answers(keys.checkpoint("job"));
  EXPECT_EQ(permit.save_checkpoint("7 of 10").error().code, Errc::unknown_outcome);
  EXPECT_EQ(permit.checkpoint().value(), "7 of 10") << "the store had it";

  forgetful.lose_answers(keys.holders, 1'000'000);
  EXPECT_EQ(permit.release(2s).error().code, Errc::unknown_outcome);
  EXPECT_FALSE(permit.valid());
  // A slow store may carry the release out only after the call has given up.
  EXPECT_TRUE(wait_until([&] { return state().holders.empty(); }));
  EXPECT_TRUE(Semaphore(*session_, name_).try_acquire()) << "the store had let go of it";
}

}  // namespace
}  // namespace conclave
