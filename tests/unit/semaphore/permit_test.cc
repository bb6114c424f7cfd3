// Permits whose way is crossed: by operators, by restarts, by another process with the same id.

#include <chrono>
#include <optional>
#include <stop_token>
#include <string>
#include <thread>
#include <utility>

#include <gtest/gtest.h>

#include "conclave/semaphore/semaphore.h"
#include "conclave/session/store_calls.h"

#include "tests/unit/semaphore/semaphore_fixture.h"

namespace conclave {
namespace {

using namespace std::chrono_literals;
using test::limit_of;

class PermitTest : public test::SemaphoreTest {
 protected:
  Instant soon(Duration after = 10min) { return store_.executor().now() + after; }
  void set_limit(const SemaphoreLimit& limit) {
    const Result<void> set = Semaphore::set_limit(store_, "s", limit);
    ASSERT_TRUE(set) << set.error().message;
  }
};

TEST_F(PermitTest, AWaiterStaysWhenAnOperatorChangesTheLimitThatItNamed) {
  Semaphore semaphore(session_, "s", limit_of(1));
  const Result<Permit> held = semaphore.acquire();
  ASSERT_TRUE(held);
  std::jthread waiter([&] {
    const Result<Permit> permit = semaphore.acquire({.deadline = soon()});
    EXPECT_TRUE(permit) << permit.error().message;
  });
  await_queue(1);
  set_limit({.total = {2}});
}

TEST_F(PermitTest, ADurablePermitIsTakenUpWhateverTheLimitIsNow) {
  const PermitOptions durable{.weight = 2, .id = "web-3", .durable = true};
  static_cast<void>(Semaphore(session_, "s", limit_of(2)).acquire(durable).value());
  set_limit({.total = {1}});
  Result<Permit> again = Semaphore(session_, "s", limit_of(2)).acquire(durable);
  ASSERT_TRUE(again) << again.error().message;
  EXPECT_EQ(again->weight(), 2);
  EXPECT_TRUE(again->release());
}

// It would wait behind others that wait for the permit which it holds itself.
TEST_F(PermitTest, ADurablePermitIsFoundInAnotherZoneWhileOthersWait) {
  Semaphore semaphore(session_, "s", limit_of(1));
  static_cast<void>(semaphore.acquire({.zone = "rack-1", .id = "web-3", .durable = true}).value());
  std::stop_source stop;
  std::jthread other([&] { static_cast<void>(semaphore.acquire({.stop = stop.get_token()})); });
  await_queue(1);
  const Result<Permit> moved =
      semaphore.acquire({.zone = "rack-2", .id = "web-3", .durable = true, .deadline = soon()});
  ASSERT_FALSE(moved);
  EXPECT_EQ(moved.error(),
            (Error{Errc::invalid_argument,
                   "zone of web-3 is rack-2, but it holds a durable permit of s in rack-1: ask "
                   "with that zone, or release the permit first"}));
  stop.request_stop();
}

TEST_F(PermitTest, ADurablePermitIsHeldSinceItsFirstProcess) {
  const PermitOptions durable{.id = "web-3", .durable = true, .hold_for = 1h};
  Semaphore semaphore(session_, "s", limit_of(1));
  static_cast<void>(semaphore.acquire(durable).value());
  const PermitHolder before = state().holders.at(0);
  std::this_thread::sleep_for(5ms);
  Result<Permit> again = semaphore.acquire(durable);
  ASSERT_TRUE(again);
  const PermitHolder after = state().holders.at(0);
  EXPECT_EQ(after.info.since_ms, before.info.since_ms);
  EXPECT_EQ(after.deadline_ms, before.deadline_ms) << "a machine in a boot loop gets overdue";
  EXPECT_TRUE(again->release());
}

TEST_F(PermitTest, ADeadlineEndsWithItsTimerWhichOnlyAnotherLengthStartsAgain) {
  set_limit({.total = {1}, .failure_budget = 5});
  Semaphore semaphore(session_, "s");
  const Get timer{.key = "+sem/s/o/web"};
  const auto timer_after_taking_up = [&](std::chrono::milliseconds hold_for) {
    EXPECT_TRUE(semaphore.acquire({.id = "web", .durable = true, .hold_for = hold_for}));
    return session::read(store_, timer).value().kvs.at(0).lease;
  };
  const LeaseId first = timer_after_taking_up(1h);
  EXPECT_EQ(timer_after_taking_up(1h), first);
  EXPECT_NE(timer_after_taking_up(2h), first);
  Permit permit = semaphore.acquire({.id = "web", .durable = true, .hold_for = 2h}).value();
  EXPECT_FALSE(state().holders.at(0).overdue);
  ASSERT_TRUE(session::commit(store_, {.success = {Delete{.key = timer.key}}}));
  EXPECT_TRUE(state().holders.at(0).overdue);
  ASSERT_TRUE(permit.release());
  EXPECT_EQ(state().failures, 1);

  ASSERT_TRUE(semaphore.acquire({.id = "web", .durable = true, .hold_for = 1h})->release());
  EXPECT_EQ(state().failures, 1);
  EXPECT_EQ(keys_left(), std::vector<std::string>{});
}

TEST_F(PermitTest, ARunThatWasOverdueAndThenFailsIsOneFailure) {
  SemaphoreOptions options = limit_of(2);
  options.limit->failure_budget = 5;
  Semaphore semaphore(session_, "s", options);
  Result<Permit> late = semaphore.acquire({.id = "web-3", .durable = true, .hold_for = 1ms});
  ASSERT_TRUE(late);
  std::this_thread::sleep_for(2ms);
  ASSERT_TRUE(semaphore.acquire()) << "whoever comes next counts it";
  EXPECT_EQ(state().failures, 1);
  ASSERT_TRUE(late->fail("exit status 1"));
  ASSERT_TRUE(late->release());
  ASSERT_TRUE(semaphore.acquire());
  EXPECT_EQ(state().failures, 1);
  EXPECT_EQ(state().unfinished.at(0).reason, "exit status 1");
}

TEST_F(PermitTest, TwoWithOneIdGetInOneAfterTheOther) {
  Semaphore semaphore(session_, "s", limit_of(2));
  std::optional<Permit> first = semaphore.acquire().value();
  std::optional<Permit> second = semaphore.acquire().value();
  const auto run = [&] {
    Result<Permit> permit = semaphore.acquire({.id = "job", .deadline = soon()});
    ASSERT_TRUE(permit) << permit.error().message;
    std::this_thread::sleep_for(5ms);
    EXPECT_TRUE(permit->release());
  };
  std::jthread one(run);
  std::jthread other(run);
  await_queue(2);
  first.reset();
  second.reset();
}

TEST_F(PermitTest, ARunThatWasNotReleasedIsNotFinished) {
  Semaphore semaphore(session_, "s", limit_of(1));
  {
    Result<Permit> left = semaphore.acquire({.id = "job"});
    ASSERT_TRUE(left->save_checkpoint("half"));
  }
  EXPECT_EQ(state().used(), 0);
  Result<Permit> next = semaphore.acquire({.id = "job"});
  ASSERT_TRUE(next);
  EXPECT_EQ(next->checkpoint().value(), "half");
  EXPECT_TRUE(next->release());
  EXPECT_EQ(keys_left(), std::vector<std::string>{});
}

TEST_F(PermitTest, AnUnusedPermitLeavesWhatItHasFound) {
  Semaphore semaphore(session_, "s", limit_of(1));
  EXPECT_TRUE(semaphore.acquire({.id = "job"})->release_unused());
  EXPECT_EQ(keys_left(), std::vector<std::string>{});
  {
    Result<Permit> fails = semaphore.acquire({.id = "job"});
    ASSERT_TRUE(fails->save_checkpoint("half"));
    ASSERT_TRUE(fails->fail("exit status 1"));
  }
  EXPECT_TRUE(semaphore.acquire({.id = "job"})->release_unused());
  EXPECT_EQ(state().unfinished.at(0).reason, "exit status 1");
  const PermitOptions durable{.id = "job", .durable = true};
  EXPECT_TRUE(semaphore.acquire(durable)->release_unused());
  EXPECT_EQ(state().used(), 0) << "it was new";
  static_cast<void>(semaphore.acquire(durable).value());
  EXPECT_TRUE(semaphore.acquire(durable)->release_unused());
  EXPECT_EQ(state().used(), 1) << "an earlier process had it";
  Result<Permit> last = semaphore.acquire(durable);
  EXPECT_EQ(last->checkpoint().value(), "half");
  EXPECT_TRUE(last->release());
  EXPECT_EQ(keys_left(), std::vector<std::string>{});
}

TEST_F(PermitTest, ALowerBudgetFreezesIfSoManyHaveFailed) {
  SemaphoreOptions options = limit_of(1);
  options.limit->failure_budget = 3;
  Semaphore semaphore(session_, "s", options);
  for (int i = 0; i < 2; ++i) {
    Result<Permit> permit = semaphore.acquire();
    ASSERT_TRUE(permit->fail("exit status 1"));
    ASSERT_TRUE(permit->release());
  }
  ASSERT_TRUE(semaphore.acquire());
  set_limit({.total = {1}, .failure_budget = 2});
  EXPECT_EQ(Semaphore(session_, "s").try_acquire().error().message, "s is frozen");
}

TEST_F(PermitTest, ABudgetCountsFromWhenItWasSet) {
  Semaphore semaphore(session_, "s", limit_of(1));
  for (const char* id : {"web-1", "web-2"}) {
    Result<Permit> permit = semaphore.acquire({.id = id});
    ASSERT_TRUE(permit->fail("exit status 1"));
    ASSERT_TRUE(permit->release());
  }
  set_limit({.total = {1}, .failure_budget = 1});
  EXPECT_FALSE(state().frozen) << state().frozen_reason;
  EXPECT_TRUE(Semaphore(session_, "s").try_acquire());
  EXPECT_EQ(state().unfinished.size(), 2U);
}

TEST_F(PermitTest, AnIdCannotLookLikeThatOfARunWithoutOne) {
  EXPECT_EQ(Semaphore(session_, "s", limit_of(1)).acquire({.id = "+5"}).error(),
            (Error{Errc::invalid_argument, "id must not begin with +"}));
}

}  // namespace
}  // namespace conclave
