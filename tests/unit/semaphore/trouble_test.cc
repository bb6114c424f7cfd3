// Semaphores on a bad day: overdue holders, a full store, a long queue.

#include <chrono>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <thread>

#include <gtest/gtest.h>

#include "conclave/semaphore/entries.h"
#include "conclave/session/store_calls.h"
#include "conclave/session/turn/queue_place.h"
#include "conclave/session/turn/turn_key.h"

#include "tests/support/completion.h"
#include "tests/unit/semaphore/semaphore_fixture.h"

namespace conclave {
namespace {

using namespace std::chrono_literals;

class SemaphoreTroubleTest : public test::SemaphoreTest {
 protected:
  static SemaphoreLimit strict() { return {.total = {4}, .zone = Share{1}, .failure_budget = 1}; }

  Permit overdue_permit(const std::string& name) {
    Permit permit = Semaphore(session_, name, {.limit = strict()})
                        .acquire({.zone = "a", .id = "web", .durable = true, .hold_for = 1ms})
                        .value();
    while (!Semaphore::status(store_, name).value().frozen) std::this_thread::sleep_for(1ms);
    return permit;
  }
  void put(const std::string& key) {
    const Txn txn{.success = {Put{.key = key, .value = "host=h\n", .lease = session_.lease()}}};
    ASSERT_TRUE(session::commit(store_, txn));
  }
};

TEST_F(SemaphoreTroubleTest, OnlyUnfreezeEndsAFreezeCausedByAnOverdueHolder) {
  using Event = std::function<void(const std::string& name, Permit& permit)>;
  const std::map<std::string, Event> events{
      {"success", [](const auto&, Permit& permit) { EXPECT_TRUE(permit.release()); }},
      {"operator",
       [&](const auto& name, Permit&) {
         EXPECT_TRUE(Semaphore::release_holder(store_, name, "web", {.force = true}));
       }},
      {"forget",
       [&](const auto& name, Permit& permit) {
         EXPECT_TRUE(permit.fail("bad") && permit.release());
         EXPECT_TRUE(Semaphore::forget(store_, name, "web"));
       }},
      {"no deadline",
       [&](const auto& name, Permit&) {
         const PermitOptions again{.zone = "a", .id = "web", .durable = true, .locks_id = false};
         EXPECT_TRUE(Semaphore(session_, name).acquire(again).value().release());
       }},
      {"larger budget",
       [&](const auto& name, Permit&) {
         EXPECT_TRUE(Semaphore::set_limit(store_, name, {.total = {4}, .failure_budget = 9}));
       }},
      {"success while full", [&](const auto&, Permit& permit) {
         store_.set_full(true);
         EXPECT_TRUE(permit.release());
         store_.set_full(false);
       }}};
  for (const auto& [name, event] : events) {
    SCOPED_TRACE(name);
    Permit permit = overdue_permit(name);
    event(name, permit);
    EXPECT_EQ(Semaphore::status(store_, name).value().failures, 1);
    EXPECT_FALSE(Semaphore(session_, name).try_acquire());
    ASSERT_TRUE(Semaphore::unfreeze(store_, name));
    EXPECT_TRUE(Semaphore(session_, name).try_acquire());
  }
}

// An earlier release removes its overdue run without counting it.
TEST_F(SemaphoreTroubleTest, TheFirstWaiterOfAZoneRecordsAnOverdueHolderAsAFailure) {
  const Permit permit = overdue_permit("s");
  const std::jthread waiter([&](const std::stop_token& stop) {
    EXPECT_FALSE(Semaphore(session_, "s").acquire({.zone = "a", .stop = stop}));
  });
  const auto stored = [&] {
    return semaphore::StoredLimit::decode(
        session::read(store_, {.key = "+sem/s/limit"})->kvs.at(0));
  };
  while (!stored().value().frozen) std::this_thread::sleep_for(1ms);
  EXPECT_EQ(stored().value().failures, 1);
}

TEST_F(SemaphoreTroubleTest, AFreezeByAFailureAndByAnOperatorKeepsBothReasons) {
  const Permit permit = overdue_permit("s");
  for (int i = 0; i < 2; ++i) ASSERT_TRUE(Semaphore::freeze(store_, "s", "a storm"));
  EXPECT_EQ(state().frozen_reason, "web has failed; a storm");
  ASSERT_TRUE(Semaphore::unfreeze(store_, "s"));
  Permit other = Semaphore(session_, "s").acquire({.id = "db"}).value();
  for (const char* reason : {"a storm", "a flood"})
    ASSERT_TRUE(Semaphore::freeze(store_, "s", reason));
  ASSERT_TRUE(other.fail("bad"));
  EXPECT_EQ(state().frozen_reason, "db has failed; a flood");
}

TEST_F(SemaphoreTroubleTest, AWaiterKeepsWaitingWhileTheStoreIsFull) {
  const PermitOptions durable{.id = "web", .durable = true};
  const Permit held = Semaphore(session_, "s", test::limit_of(1)).acquire(durable).value();
  test::Completion<bool> told;
  const std::jthread waiter([&] {
    const auto on_wait = [&](const PermitWait& wait) {
      if (wait.store_full) told.set(true);
    };
    EXPECT_TRUE(Semaphore(session_, "s").acquire({.zone = "a", .on_wait = on_wait}));
    told.set(false);
  });
  while (state().queue.empty() || !state().queue[0].at_gate) std::this_thread::sleep_for(1ms);
  store_.set_full(true);
  EXPECT_TRUE(Semaphore::release_holder(store_, "s", "web", {.force = true}));
  EXPECT_TRUE(told.wait());
  EXPECT_EQ(Semaphore(session_, "s").acquire().error().code, Errc::resource_exhausted);
  store_.set_full(false);
}

TEST_F(SemaphoreTroubleTest, APinnedPermitIsOnlyForItsMachine) {
  Semaphore semaphore(session_, "s", test::limit_of(2));
  const auto ask = [&](const PermitPin& pin, bool take_over = false) {
    return semaphore.acquire({.id = "web", .durable = true, .pin = pin, .take_over = take_over});
  };
  EXPECT_FALSE(ask({"a", "1"}).value().taken_over_from());
  EXPECT_EQ(ask({"b", "2"}).error().code, Errc::refused);
  EXPECT_EQ(ask({}).error().code, Errc::refused);
  EXPECT_TRUE(ask({"a", "1"}).value().taken_over_from());
  EXPECT_TRUE(ask({"b", "2"}, true).value().release());
  EXPECT_EQ(keys_left(), (std::vector<std::string>{"+sem/s/e/web", "+sem/s/e/web+1"}));
}

TEST_F(SemaphoreTroubleTest, AnIdleWaiterDoesNotReadALongQueue) {
  ASSERT_TRUE(Semaphore::set_limit(store_, "s", {}));
  for (int i = 0; i < 500; ++i) put("+sem/s/g/" + semaphore::ticket(1, i));
  const std::size_t before = store_.keys_read();
  std::stop_source stop;
  int calls = 0;
  const auto on_wait = [&](const PermitWait& wait) {
    EXPECT_EQ(wait.position, 501);
    if (++calls == 20) stop.request_stop();
  };
  EXPECT_FALSE(Semaphore(session_, "s")
                   .acquire({.stop = stop.get_token(),
                             .on_wait = on_wait,
                             .status_interval = 1ms,
                             .lists_long_queue = false}));
  EXPECT_LT(store_.keys_read() - before, 10U);
}

TEST_F(SemaphoreTroubleTest, ALockWaiterReadsFewKeysToFindItsQueuePosition) {
  const auto key = [](int position) { return "n/" + std::to_string(position * 7 % 500); };
  for (int position = 1; position <= 500; ++position) put(key(position));
  for (const int position : {2, 33, 40, 490, 500}) {
    const std::size_t before = store_.keys_read();
    const int last = position == 500 ? 0 : position + 1;
    const WaitStatus status = session::read_place(store_, "n", key(position), last).value().status;
    EXPECT_EQ(status.position, position);
    EXPECT_EQ(status.holder.value().key, key(1));
    EXPECT_LT(store_.keys_read() - before, 80U);
  }
}

}  // namespace
}  // namespace conclave
