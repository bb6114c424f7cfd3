#include "conclave/semaphore/semaphore.h"

#include <atomic>
#include <chrono>
#include <future>
#include <latch>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/base/bytes.h"
#include "conclave/lock/mutex.h"
#include "conclave/semaphore/entries.h"
#include "conclave/session/store_calls.h"

#include "tests/unit/semaphore/semaphore_fixture.h"

namespace conclave {
namespace {

using namespace std::chrono_literals;
using test::limit_of;
using test::SemaphoreTest;

TEST_F(SemaphoreTest, LetsInAsManyAsItsLimitSays) {
  Semaphore semaphore(session_, "s", limit_of(2));
  Result<Permit> one = semaphore.acquire();
  ASSERT_TRUE(one) << one.error().message;
  Result<Permit> two = semaphore.try_acquire();
  ASSERT_TRUE(two) << two.error().message;
  EXPECT_EQ(one->slot(), 0);
  EXPECT_EQ(two->slot(), 1);
  EXPECT_EQ(semaphore.try_acquire().error(), (Error{Errc::would_block, "s is full"}));
  EXPECT_TRUE(one->valid());
  EXPECT_TRUE(one->release());
  EXPECT_FALSE(one->valid());
  const Result<Permit> three = semaphore.try_acquire();
  ASSERT_TRUE(three);
  EXPECT_EQ(three->slot(), 0) << "the number that is free again";
}

TEST_F(SemaphoreTest, SimultaneousTriesTakeExactlyTheRoomThatThereIs) {
  constexpr int kTries = 40;
  for (const std::string zone : {"", "a"}) {
    for (const int room : {15, kTries}) {
      Semaphore semaphore(session_, zone + std::to_string(room), limit_of(room));
      std::latch begun(kTries);
      std::latch answered(kTries);
      std::atomic<int> admitted = 0;
      std::vector<std::jthread> threads;
      for (int i = 0; i < kTries; ++i) {
        threads.emplace_back([&] {
          begun.arrive_and_wait();
          const Result<Permit> permit = semaphore.try_acquire({.zone = zone});
          if (permit) ++admitted;
          answered.arrive_and_wait();
        });
      }
      threads.clear();
      EXPECT_EQ(admitted, room) << "zone " << zone;
    }
  }
}

TEST_F(SemaphoreTest, ATryPassesADeadWaiterButLeavesItsRoom) {
  const Put dead{.key = semaphore::Keys("s").gate + semaphore::ticket(0, 1), .value = "weight=2\n"};
  ASSERT_TRUE(session::commit(store_, {.success = {dead}}));
  Semaphore semaphore(session_, "s", limit_of(3));
  const Result<Permit> permit = semaphore.try_acquire_for(0s);
  ASSERT_TRUE(permit) << permit.error().message;
  EXPECT_EQ(semaphore.try_acquire_for(0s).error().code, Errc::would_block);
  EXPECT_EQ(semaphore.try_acquire_for(500ms).error().code, Errc::timed_out);
}

TEST_F(SemaphoreTest, AnInitialLimitYieldsToTheStoredOne) {
  Semaphore semaphore(session_, "s", {.initial_limit = limit_of(1).limit});
  const Result<Permit> first = semaphore.acquire();
  EXPECT_FALSE(semaphore.try_acquire());
  ASSERT_TRUE(Semaphore::set_limit(store_, "s", {.total = {2}}));
  EXPECT_TRUE(semaphore.try_acquire());
}

TEST_F(SemaphoreTest, ATransientOneLastsAsLongAsItsHolders) {
  const SemaphoreOptions two{.limit = limit_of(2).limit, .transient = true};
  Session other = open(store_);
  Semaphore semaphore(session_, "s", two);
  Result<Permit> first = semaphore.acquire();
  const Result<Permit> dies = Semaphore(other, "s", two).acquire();
  EXPECT_FALSE(semaphore.try_acquire());
  ASSERT_TRUE(first->release());
  EXPECT_EQ(state().limit.total.value, 2);
  EXPECT_EQ(Semaphore(session_, "s", limit_of(3)).acquire().error().code, Errc::invalid_argument);
  ASSERT_TRUE(other.close());
  EXPECT_EQ(Semaphore::names(store_).value(), std::vector<std::string>{});

  first = semaphore.acquire();
  ASSERT_TRUE(Semaphore(session_, "s", limit_of(2)).acquire());
  ASSERT_TRUE(first->release());
  EXPECT_EQ(state().limit.total.value, 2) << "a limit that somebody has stored stays";
}

TEST_F(SemaphoreTest, WaitsGoOnAfterALastingSessionHasLostItsLease) {
  Session lasting = Session::open(store_, {.ttl = 2s, .lasting = true}).value();
  Semaphore semaphore(lasting, "s", limit_of(2));
  const Permit former = semaphore.acquire({.weight = 2}).value();
  auto blocking = std::async(std::launch::async, [&] { return semaphore.acquire(); });
  const auto handled = std::make_shared<std::promise<Result<Permit>>>();
  auto with_handler = handled->get_future();
  semaphore.async_acquire({}, [handled](auto permit) { handled->set_value(std::move(permit)); });
  await_queue(2);
  // The waiters have matched the limit, so a change of it must not end their next attempts.
  ASSERT_TRUE(Semaphore::set_limit(store_, "s", {.total = {2}, .failure_budget = 5}));
  store_.expire(lasting.lease());
  EXPECT_TRUE(blocking.get().value().valid());
  EXPECT_TRUE(with_handler.get().value().valid());
  EXPECT_FALSE(former.valid());
}

TEST_F(SemaphoreTest, IsRemovedOnlyIfNothingIsLost) {
  const auto refusal = [&] { return Semaphore::remove(store_, "s").error().code; };
  EXPECT_EQ(refusal(), Errc::not_found);
  {
    const Result<Permit> unfinished = Semaphore(session_, "s", limit_of(1)).acquire({.id = "a"});
    EXPECT_EQ(refusal(), Errc::refused);
  }
  EXPECT_EQ(refusal(), Errc::refused);
  ASSERT_TRUE(Semaphore::forget(store_, "s", "a"));
  ASSERT_TRUE(Semaphore::freeze(store_, "s", "why"));
  EXPECT_EQ(refusal(), Errc::refused);
  ASSERT_TRUE(Semaphore::unfreeze(store_, "s"));
  ASSERT_TRUE(Semaphore::remove(store_, "s"));
  EXPECT_EQ(Semaphore::names(store_).value(), std::vector<std::string>{});
}

TEST_F(SemaphoreTest, TheNextOneInLineGetsWhatIsReleased) {
  Semaphore semaphore(session_, "s", limit_of(1));
  Result<Permit> held = semaphore.acquire();
  ASSERT_TRUE(held);
  std::vector<int> order;
  std::vector<std::jthread> waiters;
  for (int i = 0; i < 3; ++i) {
    waiters.emplace_back([&, i] {
      Result<Permit> permit = semaphore.acquire();
      ASSERT_TRUE(permit) << permit.error().message;
      order.push_back(i);
      ASSERT_TRUE(permit->release());
    });
    await_queue(static_cast<std::size_t>(i) + 1);
  }
  EXPECT_EQ(state().queue.at(2).position, 3);
  ASSERT_TRUE(held->release());
  waiters.clear();
  EXPECT_EQ(order, (std::vector<int>{0, 1, 2}));
  EXPECT_EQ(keys_left(), std::vector<std::string>{});
}

TEST_F(SemaphoreTest, AHolderIsShownSinceItHolds) {
  Semaphore semaphore(session_, "s", limit_of(1));
  Result<Permit> held = semaphore.acquire();
  ASSERT_TRUE(held);
  std::promise<void> seen;
  std::jthread waiter([&] {
    const Result<Permit> permit = semaphore.acquire();
    EXPECT_TRUE(permit);
    seen.get_future().wait();
  });
  await_queue(1);
  const std::int64_t waits_since_ms = state().queue.at(0).info.since_ms;
  std::this_thread::sleep_for(5ms);
  ASSERT_TRUE(held->release());
  await_queue(0);
  EXPECT_GT(state().holders.at(0).info.since_ms, waits_since_ms);
  seen.set_value();
}

TEST_F(SemaphoreTest, AHeavyOneGetsItsTurnAndSoDoesEachZone) {
  SemaphoreOptions options = limit_of(3);
  options.limit->zone = Share{1};
  Semaphore semaphore(session_, "s", options);
  Result<Permit> a = semaphore.acquire({.zone = "a"});
  ASSERT_TRUE(a);
  EXPECT_EQ(semaphore.try_acquire({.zone = "a"}).error().code, Errc::would_block);
  std::jthread waits_for_a([&] {
    Result<Permit> second = semaphore.acquire({.zone = "a"});
    ASSERT_TRUE(second) << second.error().message;
  });
  await_queue(1);
  Result<Permit> b = semaphore.acquire({.zone = "b"});
  ASSERT_TRUE(b) << "a full zone keeps nobody of another one waiting";
  std::jthread heavy([&] {
    Result<Permit> second = semaphore.acquire({.weight = 2});
    ASSERT_TRUE(second) << second.error().message;
  });
  await_queue(2);
  EXPECT_FALSE(semaphore.try_acquire()) << "somebody heavier stands at the gate";
  EXPECT_TRUE(b->release());
  heavy.join();
  EXPECT_TRUE(a->release());
}

TEST_F(SemaphoreTest, AWaitThatEndsEarlyLeavesNothing) {
  Semaphore semaphore(session_, "s", limit_of(1));
  Result<Permit> held = semaphore.acquire();
  ASSERT_TRUE(held);
  const Instant soon = store_.executor().now() + 20ms;
  EXPECT_EQ(semaphore.acquire({.zone = "a", .deadline = soon}).error().code, Errc::timed_out);
  std::stop_source stop;
  std::jthread cancelled([&] {
    EXPECT_EQ(semaphore.acquire({.stop = stop.get_token()}).error().code, Errc::cancelled);
  });
  await_queue(1);
  stop.request_stop();
  cancelled.join();
  EXPECT_EQ(state().queue.size(), 0U);
  ASSERT_TRUE(held->release());
  EXPECT_EQ(keys_left(), std::vector<std::string>{});
}

TEST_F(SemaphoreTest, AWaiterNoticesThatItsKeyIsGone) {
  Semaphore semaphore(session_, "s", limit_of(1));
  const Result<Permit> held = semaphore.acquire();
  ASSERT_TRUE(held);
  std::jthread waiter([&] { EXPECT_EQ(semaphore.acquire().error().code, Errc::not_held); });
  await_queue(1);
  const std::string queue = "+sem/s/g/";
  ASSERT_TRUE(held->txn().then(Delete{.key = queue, .range_end = prefix_end(queue)}).commit());
}

TEST_F(SemaphoreTest, TheStoredLimitHolds) {
  EXPECT_EQ(Semaphore(session_, "s").acquire().error().code, Errc::not_found);
  Result<Permit> held = Semaphore(session_, "s", limit_of(2)).acquire();
  ASSERT_TRUE(held);
  const Result<Permit> other = Semaphore(session_, "s", limit_of(5)).acquire();
  EXPECT_EQ(other.error().code, Errc::invalid_argument);
  EXPECT_NE(other.error().message.find("limit of s is 2, not 5"), std::string::npos);
  Semaphore semaphore(session_, "s");
  EXPECT_EQ(semaphore.acquire({.weight = 3}).error().message, "weight 3 is above the limit 2 of s");
  std::jthread heavy(
      [&] { EXPECT_EQ(semaphore.acquire({.weight = 2}).error().code, Errc::invalid_argument); });
  await_queue(1);
  ASSERT_TRUE(Semaphore::set_limit(store_, "s", {.total = {1}}));
  heavy.join();
  EXPECT_TRUE(held->valid()) << "a lower limit takes nothing away";
}

TEST_F(SemaphoreTest, AFrozenOneLetsNobodyIn) {
  Semaphore semaphore(session_, "s", limit_of(2));
  ASSERT_TRUE(semaphore.acquire());
  ASSERT_TRUE(Semaphore::freeze(store_, "s", "a bad release"));
  EXPECT_EQ(semaphore.try_acquire().error().message, "s is frozen");
  std::jthread waiter([&] { EXPECT_TRUE(semaphore.acquire()); });
  await_queue(1);
  EXPECT_EQ(state().frozen_reason, "a bad release");
  ASSERT_TRUE(Semaphore::unfreeze(store_, "s"));
}

TEST_F(SemaphoreTest, ADurablePermitOutlivesItsSession) {
  const PermitOptions durable{.id = "web-3", .durable = true};
  std::optional<Session> first = open(store_);
  std::optional<Permit> before;
  {
    Result<Permit> held = Semaphore(*first, "s", limit_of(1)).acquire(durable);
    ASSERT_TRUE(held) << held.error().message;
    ASSERT_TRUE(held->save_checkpoint("half"));
    before = *std::move(held);
  }
  ASSERT_TRUE(first->close());
  EXPECT_TRUE(before->valid());
  EXPECT_FALSE(Semaphore(session_, "s").try_acquire());
  EXPECT_EQ(Semaphore(session_, "s").acquire({.id = "web-3"}).error().code, Errc::invalid_argument);
  Result<Permit> again = Semaphore(session_, "s").acquire(durable);
  ASSERT_TRUE(again) << again.error().message;
  EXPECT_TRUE(again->taken_up());
  EXPECT_EQ(again->checkpoint().value(), "half");
  EXPECT_TRUE(again->release());
  EXPECT_EQ(before->release().error().code, Errc::not_held);
  EXPECT_EQ(keys_left(), std::vector<std::string>{});
}

// An error in the middle of the work must not let the next one in, nor lose the checkpoint.
TEST_F(SemaphoreTest, ADurablePermitStaysHeldUntilItIsReleased) {
  const PermitOptions durable{.id = "web-3", .durable = true};
  Semaphore semaphore(session_, "s", limit_of(2));
  {
    Result<Permit> left = semaphore.acquire(durable);
    ASSERT_TRUE(left) << left.error().message;
    ASSERT_TRUE(left->save_checkpoint("half"));
  }
  EXPECT_EQ(state().used(), 1);
  Result<Permit> again = semaphore.acquire(durable);
  ASSERT_TRUE(again) << again.error().message;
  EXPECT_EQ(again->checkpoint().value(), "half");
  again = semaphore.acquire({.id = "web-4", .durable = true});
  ASSERT_TRUE(again) << again.error().message;
  EXPECT_EQ(state().used(), 2) << "a handle that takes another permit leaves the former one";
  ASSERT_TRUE(again->release());
  ASSERT_TRUE(semaphore.acquire(durable)->release());
  EXPECT_EQ(keys_left(), std::vector<std::string>{});
}

TEST_F(SemaphoreTest, WhoComesAfterADeadHolderGetsItsCheckpoint) {
  Session other = open(store_);
  {
    Result<Permit> dies = Semaphore(other, "s", limit_of(1)).acquire({.id = "job"});
    ASSERT_TRUE(dies->save_checkpoint("7 of 10"));
    EXPECT_FALSE(dies->taken_up());
    ASSERT_TRUE(other.close());
  }
  EXPECT_EQ(state().unfinished.at(0).id, "job");
  Result<Permit> next = Semaphore(session_, "s").acquire({.id = "job"});
  ASSERT_TRUE(next);
  EXPECT_TRUE(next->taken_up());
  EXPECT_EQ(next->checkpoint().value(), "7 of 10");
  ASSERT_TRUE(next->release());
  EXPECT_EQ(keys_left(), std::vector<std::string>{});
}

TEST_F(SemaphoreTest, FreezesWhenTooManyHaveFailed) {
  SemaphoreOptions options = limit_of(2);
  options.limit->failure_budget = 2;
  Semaphore semaphore(session_, "s", options);
  Result<Permit> fails = semaphore.acquire({.id = "web-1"});
  ASSERT_TRUE(fails);
  ASSERT_TRUE(fails->fail("exit status 1"));
  ASSERT_TRUE(fails->release());
  ASSERT_TRUE(semaphore.acquire()) << "one failure is within the budget";
  EXPECT_EQ(state().failures, 1);
  {
    Session other = open(store_);
    const Result<Permit> dies = Semaphore(other, "s").acquire();
    ASSERT_TRUE(other.close());
  }
  EXPECT_EQ(semaphore.try_acquire().error().message, "s is frozen");
  EXPECT_EQ(state().failures, 2);
  EXPECT_EQ(state().unfinished.at(0).reason, "exit status 1");
  ASSERT_TRUE(Semaphore::unfreeze(store_, "s"));
  ASSERT_TRUE(Semaphore::forget(store_, "s", "web-1"));
  EXPECT_TRUE(semaphore.acquire());
  EXPECT_EQ(keys_left(), std::vector<std::string>{});
}

TEST_F(SemaphoreTest, UnfreezingForgivesWhatNobodyHasCountedYet) {
  SemaphoreOptions options = limit_of(50);
  options.limit->failure_budget = 2;
  Semaphore semaphore(session_, "s", options);
  std::vector<Permit> permits;
  for (int i = 0; i < 40; ++i) {
    Result<Permit> permit = semaphore.acquire({.id = i % 2 == 0 ? std::to_string(i) : ""});
    ASSERT_TRUE(permit) << permit.error().message;
    permits.push_back(*std::move(permit));
  }
  for (Permit& permit : permits) {
    ASSERT_TRUE(permit.fail("a bad release"));
    ASSERT_TRUE(permit.release());
  }
  EXPECT_TRUE(state().frozen);
  EXPECT_GE(state().failures, 2);
  EXPECT_EQ(state().unfinished.size(), 20U) << "those without an id cannot be taken up";
  ASSERT_TRUE(Semaphore::unfreeze(store_, "s"));
  EXPECT_FALSE(state().frozen);
  EXPECT_EQ(state().failures, 0);
  ASSERT_TRUE(semaphore.acquire({.id = "0"})->release()) << "its run goes on";
  EXPECT_EQ(state().unfinished.size(), 19U);
}

TEST_F(SemaphoreTest, AnOperatorTakesAPermit) {
  Semaphore semaphore(session_, "s", limit_of(1));
  Result<Permit> held = semaphore.acquire();
  ASSERT_TRUE(held);
  std::atomic<bool> lost = false;
  const std::stop_callback on_lost(held->lost(), [&] { lost = true; });
  EXPECT_EQ(Semaphore::release_holder(store_, "s", "x").error().code, Errc::not_found);
  ASSERT_TRUE(Semaphore::release_holder(store_, "s", state().holders.at(0).id, {.force = true}));
  while (!lost) std::this_thread::sleep_for(1ms);
  EXPECT_EQ(held->release().error().code, Errc::not_held);
  EXPECT_TRUE(semaphore.try_acquire());
}

TEST_F(SemaphoreTest, ABrokenPermitKeepsOthersOutUntilItIsReleased) {
  Semaphore semaphore(session_, "s", limit_of(1));
  for (const PermitOptions& options :
       {PermitOptions{}, PermitOptions{.id = "a"}, PermitOptions{.id = "b", .durable = true}}) {
    Permit held = semaphore.try_acquire(options).value();
    const std::string id = state().holders.at(0).id;
    EXPECT_EQ(Semaphore::release_holder(store_, "s", id, {.deadline = Instant::min()}).error().code,
              Errc::would_block);
    while (!held.lost().stop_requested()) std::this_thread::sleep_for(1ms);
    EXPECT_EQ(state().holders.at(0).id, id);
    EXPECT_TRUE(state().holders.at(0).broken);
    EXPECT_EQ(semaphore.try_acquire().error().code, Errc::would_block);
    EXPECT_EQ(held.release().error().code, Errc::not_held);
    EXPECT_TRUE(state().holders.empty());
  }
}

TEST_F(SemaphoreTest, HasNothingToDoWithALockOfItsName) {
  Result<Permit> held = Semaphore(session_, "s/x", limit_of(1)).acquire();
  ASSERT_TRUE(held);
  EXPECT_TRUE(Semaphore(session_, "s", limit_of(1)).try_acquire());
  EXPECT_TRUE(Mutex(session_, "s/x").try_acquire());
  EXPECT_TRUE(Mutex(session_, "s").try_acquire());
}

TEST_F(SemaphoreTest, AreListedByName) {
  EXPECT_EQ(Semaphore::names(store_).value(), std::vector<std::string>{});
  const Result<Permit> held = Semaphore(session_, "a/b", limit_of(1)).acquire({.id = "x"});
  ASSERT_TRUE(Semaphore::set_limit(store_, "c", {}));
  EXPECT_EQ(Semaphore::names(store_).value(), (std::vector<std::string>{"a/b", "c"}));
}

TEST_F(SemaphoreTest, NamesTheFieldThatIsWrong) {
  Semaphore semaphore(session_, "s", limit_of(1));
  const auto error = [&](const PermitOptions& options) {
    return semaphore.acquire(options).error().message;
  };
  EXPECT_EQ(error({.weight = 0}), "weight must be at least 1");
  EXPECT_EQ(error({.zone = "a\nb"}), "zone must not contain control characters");
  EXPECT_EQ(error({.id = std::string(300, 'x')}), "id must not be longer than 256 bytes");
  EXPECT_EQ(error({.durable = true}), "id must be given to a durable permit");
  EXPECT_EQ(error({.id = "x", .hold_for = 1s}), "deadline is for durable permits only");
  EXPECT_EQ(Semaphore(session_, "").acquire().error().message, "name must not be empty");
  EXPECT_EQ(Semaphore(session_, "s", limit_of(0)).acquire().error().message,
            "limit must be from 1 to 1000000000, not 0");
  EXPECT_EQ(Semaphore::status(store_, "s").error().code, Errc::not_found) << "nothing was stored";
}

TEST_F(SemaphoreTest, ADurablePermitIsNotTakenFromALiveHolder) {
  const PermitOptions durable{.id = "job", .durable = true};
  Session first = open(store_);
  const Permit held = Semaphore(first, "s", limit_of(2)).acquire(durable).value();
  Semaphore semaphore(session_, "s");
  EXPECT_EQ(semaphore.try_acquire(durable).error().code, Errc::would_block);
  PermitOptions brief = durable;
  brief.deadline = BootClock::now() + 20ms;
  EXPECT_EQ(semaphore.acquire(brief).error().code, Errc::timed_out);
  const std::string is_held = "the permit of s with the id job is held";
  EXPECT_EQ(semaphore.try_acquire(durable).error().message, is_held);
  EXPECT_EQ(semaphore.acquire(brief).error().message, "the wait timed out: " + is_held);
  std::stop_source stop;
  PermitOptions watched = durable;
  watched.stop = stop.get_token();
  watched.on_wait = [&](const PermitWait& wait) {
    EXPECT_EQ(wait.position, 1);
    stop.request_stop();
  };
  EXPECT_EQ(semaphore.acquire(watched).error().message,
            "the wait for the permit of s with the id job was cancelled");
  EXPECT_FALSE(Mutex::of_recipe(session_, "+sem/s/a/job").try_acquire())
      << "the command waits for this lock";

  std::promise<Result<Permit>> next;
  semaphore.async_acquire(durable, [&](Result<Permit> got) { next.set_value(std::move(got)); });
  while (Mutex::list(store_, "+sem/s/a/job").value().contenders.size() < 2)
    std::this_thread::sleep_for(1ms);
  EXPECT_TRUE(held.txn().then(Put{"k"}).commit());
  ASSERT_TRUE(first.close());
  Permit taken = next.get_future().get().value();
  EXPECT_TRUE(taken.taken_over_from());
  EXPECT_TRUE(taken.release());
  EXPECT_EQ(keys_left(), std::vector<std::string>{});
}

TEST_F(SemaphoreTest, NeitherAFailedWaitNorALostPermitKeepsItsIdLocked) {
  const PermitOptions durable{.id = "job", .durable = true};
  Semaphore semaphore(session_, "s", limit_of(1));
  Permit other = semaphore.acquire().value();
  EXPECT_EQ(semaphore.try_acquire(durable).error().code, Errc::would_block);
  PermitOptions throwing = durable;
  throwing.on_wait = [](const PermitWait&) { throw std::runtime_error("the log is full"); };
  EXPECT_THROW(static_cast<void>(semaphore.acquire(throwing)), std::runtime_error);
  ASSERT_TRUE(other.release());
  const Permit lost = semaphore.try_acquire(durable).value();
  ASSERT_TRUE(Semaphore::release_holder(store_, "s", "job", {.force = true}));
  EXPECT_TRUE(semaphore.acquire(durable).value().release());
}

}  // namespace
}  // namespace conclave
