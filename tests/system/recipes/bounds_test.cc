// Every blocking call keeps the bound that its header states: while the store hangs, and while a
// callback blocks the loop thread.

#include <atomic>
#include <format>
#include <functional>
#include <future>
#include <list>
#include <mutex>
#include <stdexcept>
#include <string_view>
#include <thread>
#include <tuple>
#include <utility>
#include <vector>

#include "conclave/client/txn.h"
#include "conclave/lock/detached_lock.h"
#include "conclave/lock/lock_list.h"
#include "conclave/lock/recursive_mutex.h"
#include "conclave/registry/host_override.h"
#include "conclave/rollout/rollout.h"

#include "tests/system/recipes/library_fixture.h"

namespace conclave {
namespace {

using namespace std::chrono_literals;

constexpr std::chrono::milliseconds kShort = 300ms;
// For a loaded machine. It is below the 5 s by which a forgotten request would prolong a call.
constexpr Duration kTolerance = 3s;

Instant soon() {
  return BootClock::now() + kShort;
}

// Makes calls side by side, so that a test takes only as long as the slowest.
class Calls {
 public:
  void add(std::string text, Duration bound, std::function<bool()> succeeds) {
    calls_.push_back({std::move(text), std::chrono::steady_clock::now() + bound + kTolerance,
                      std::async(std::launch::async, std::move(succeeds))});
  }
  void expect_all_to_fail_in_time() {
    for (Call& call : calls_) {
      if (call.has_succeeded.wait_until(call.due) == std::future_status::ready) {
        EXPECT_FALSE(call.has_succeeded.get()) << call.text;
      } else {
        ADD_FAILURE() << "no return in time: " << call.text;
      }
    }
  }

 private:
  struct Call {
    std::string text;
    std::chrono::steady_clock::time_point due;
    std::future<bool> has_succeeded;
  };
  std::list<Call> calls_;
};
#define WITHIN(bound, ...) \
  calls.add(#__VA_ARGS__, bound, [&] { return static_cast<bool>(__VA_ARGS__); })

void call_the_client(Calls& calls, Client& client, test::Handles& all) {
  static const CallOptions kBriefly{.timeout = kShort};
  WITHIN(5s, client.get("k"));
  WITHIN(kShort, client.get("k", kBriefly));
  WITHIN(kShort, client.put("k", "v", kBriefly));
  WITHIN(kShort, client.erase("k", kBriefly));
  WITHIN(kShort, client.txn().then(Put{.key = "k"}).commit(kBriefly));
  WITHIN(kShort, client.compact(1, false, kBriefly));
  WITHIN(kShort, client.grant(1s, 0, kBriefly));
  WITHIN(kShort, client.revoke(1, kBriefly));
  WITHIN(kShort, client.renew(1, kBriefly));
  WITHIN(kShort, client.lease_info(1, false, kBriefly));
  WITHIN(kShort, client.leases(kBriefly));
  WITHIN(kShort, RawClient(client).call("/m", "", CallKind::read, kBriefly));
  WITHIN(kShort, RawClient(client).call_at(client.options().endpoints[0], "/m", "", CallKind::read,
                                           kBriefly));
  WITHIN(kShort, all.watcher.next({}, kShort));
  WITHIN(kShort, all.stream.next({}, kShort));
  WITHIN(kShort, Session::open(client, {.open_timeout = kShort}));
  WITHIN(kShort, all.session.next_state(SessionState::safe, {}, soon()));
}

void call_locks(Calls& calls, Client& client, test::Handles& all) {
  static const std::string kToken = "41-694d77aa9e38260f-5c1e0b7d93a2f648";
  WITHIN(kShort + 500ms, Mutex(all.session, "m").try_acquire_for(kShort));
  WITHIN(5500ms, Mutex(all.session, "m").try_acquire());
  WITHIN(kShort + 500ms, SharedMutex(all.session, "m").acquire_shared({.deadline = soon()}));
  WITHIN(kShort + 500ms, MultiMutex(all.session, {"m", "o"}).acquire({.deadline = soon()}));
  WITHIN(kShort + 500ms,
         DetachedLock::acquire(all.session, "m", {.ttl = 1h}, {.deadline = soon()}));
  WITHIN(kShort, DetachedLock::renew(client, "m", kToken, kShort));
  WITHIN(kShort, DetachedLock::release(client, "m", kToken, kShort));
  WITHIN(kShort, DetachedLock::downgrade(client, "m", kToken, kShort));
  WITHIN(5s, Mutex::list(client, "m"));
  WITHIN(5s, Mutex::break_holder(client, "m", Fence{1}));
  WITHIN(5s, list_locks(client));
  WITHIN(kShort, all.lock.txn().commit(kShort));
  WITHIN(kShort, all.writer.downgrade(kShort));
}

void call_elections(Calls& calls, Client& client, test::Handles& all) {
  WITHIN(kShort + 500ms, Election(all.session, "e").campaign("me", {.deadline = soon()}));
  WITHIN(5500ms, Election(all.session, "e").try_campaign("me"));
  WITHIN(kShort + 1s, Election(all.session, "e").stand("me", {.wait = {.deadline = soon()}}));
  WITHIN(5s, Election::leader(client, "e"));
  WITHIN(5s, Election::status(client, "e"));
  WITHIN(5s, Election::list_all(client));
  WITHIN(5s, Election::list_finished(client));
  WITHIN(5s, Election::history(client, "e"));
  WITHIN(5s, Election::forget(client, "e", "other"));
  WITHIN(kShort, Election::hand_over(client, "e", "other", {}, soon()));
  WITHIN(kShort, Election::step_down(client, "e", {.deadline = soon()}));
  WITHIN(kShort, Election::pause(client, "e", {.deadline = soon()}));
  WITHIN(kShort, Election::resume(client, "e", {.deadline = soon()}));
  WITHIN(5s, all.term.proclaim("new"));
  WITHIN(5s, all.ranked_term.hand_over("other"));
  WITHIN(kShort, all.observer.next({}, soon()));
}

void call_permits(Calls& calls, Client& client, test::Handles& all, const RolloutPermit& permit) {
  WITHIN(kShort + 500ms, Semaphore(all.session, "s").acquire({.deadline = soon()}));
  WITHIN(5500ms, Semaphore(all.session, "s").try_acquire());
  WITHIN(5s, Semaphore::names(client));
  WITHIN(5s, Semaphore::status(client, "s"));
  WITHIN(5s, Semaphore::set_limit(client, "s", {.total = {2}}));
  WITHIN(5s, Semaphore::freeze(client, "s", "why"));
  WITHIN(5s, Semaphore::unfreeze(client, "s"));
  WITHIN(5s, Semaphore::release_holder(client, "s", "me"));
  WITHIN(5s, Semaphore::forget(client, "s", "me"));
  WITHIN(5s, all.permit.checkpoint());
  WITHIN(5s, all.permit.save_checkpoint("half"));
  WITHIN(5s, all.permit.fail("why"));
  WITHIN(kShort, Rollout(client, "r").acquire({.id = "a"}, {.deadline = soon()}));
  WITHIN(5s, Rollout(client, "r").try_acquire({.id = "b"}));
  WITHIN(kShort, Rollout(client, "r").confirm(permit, {.deadline = soon()}));
  WITHIN(kShort, Rollout(client, "r").keep(permit, {.deadline = soon()}));
  WITHIN(kShort, Rollout(client, "r").finish(permit, {}, {.deadline = soon()}));
  WITHIN(5s, Rollout(client, "r").release("me"));
  WITHIN(5s, Rollout(client, "r").status());
  WITHIN(5s, Rollout(client, "r").terms());
  WITHIN(5s, Rollout(client, "r").order({}));
  WITHIN(5s, Rollout(client, "r").count_overdue());
  WITHIN(1s, Rollout(client, "r").watch(nullptr, {.deadline = soon()}));
  WITHIN(5s, Rollout::names(client));
}

void call_the_rest(Calls& calls, Client& client, test::Handles& all) {
  static const InstanceOverride kDown{.status = InstanceStatus::down};
  WITHIN(kShort + 5s, Once(all.session, "j", {.every = 1h}).begin({.deadline = soon()}));
  WITHIN(5s, Once::list(client));
  WITHIN(5s, Registry::decide(client, "s", "1", kDown));
  WITHIN(5s, Registry::undecide(client, "s", "1"));
  WITHIN(5s, decide_host(client, "h", kDown));
  WITHIN(5s, undecide_host(client, "h"));
  WITHIN(kShort,
         all.registration.set_status(InstanceStatus::down) && all.registration.wait({}, soon()));
  WITHIN(kShort, Directory::open(client, {.open_timeout = kShort}));
  WITHIN(kShort, all.directory.next(all.directory.view(), {}, soon()));
  WITHIN(kShort, all.member.next(all.member.shards(), {}, soon()));
}

void give_everything_back(Calls& calls, test::Handles& all, test::Handles& closed) {
  WITHIN(kShort, all.lock.release(kShort) || all.lock.valid());
  WITHIN(kShort, all.writer.release(kShort));
  WITHIN(kShort, all.several.release(kShort));
  WITHIN(kShort, all.term.resign(kShort));
  WITHIN(kShort, all.ranked_term.resign(kShort) || all.ranked_term.valid());
  WITHIN(kShort, all.permit.release(kShort));
  WITHIN(kShort, all.run.finish(0, kShort));
  WITHIN(kShort, all.member.leave(kShort));
  WITHIN(kShort, all.registration.withdraw(kShort));
  WITHIN(4s, (static_cast<void>(all.candidate.close()), all.candidate.leads()));
  WITHIN(2s, closed.registry.close());
  WITHIN(2s, closed.session.close() || closed.session.valid() || closed.lock.valid());
}

// These have no deadline, and wait behind the handles of `all`, which are named "n".
void wait_until_stopped(Calls& calls, Client& client, test::Handles& all,
                        const AcquireOptions& wait, const PermitOptions& permit) {
  WITHIN(1s, Mutex(all.session, "n-lock").acquire(wait));
  WITHIN(1s, Election(all.session, "n-term").campaign("other", wait));
  WITHIN(2s, Election(all.session, "n-ranked").stand("other", {.wait = wait}));
  WITHIN(1s, Semaphore(all.session, "n").acquire(permit));
  WITHIN(1s, Rollout(client, "r").acquire({.id = "c"}, {.stop = wait.stop}));
}

void call_until_stopped(Calls& calls, Client& client, test::Handles& all,
                        const std::stop_token& stop) {
  WITHIN(kShort, client.get("k", {.timeout = 1h, .stop = stop}));
  WITHIN(kShort, Session::open(client, {.open_timeout = 1h}, stop));
  WITHIN(kShort, Election::hand_over(client, "e", "other", stop));
  WITHIN(kShort, Once(all.session, "j", {.every = 1h}).begin({.stop = stop}));
  WITHIN(kShort, Directory::open(client, {.open_timeout = 1h}, stop));
  WITHIN(kShort, all.lock.txn().then(Put{.key = "k"}).commit({.timeout = 1h, .stop = stop}));
}

enum class Fault : std::uint8_t { store_hangs, loop_is_blocked };

class BoundsTest : public test::LibraryFixture, public ::testing::WithParamInterface<Fault> {
 protected:
  void begin_fault() {
    if (GetParam() == Fault::store_hangs) return cluster_->pause(0);
    blocked_.emplace(*client_);
  }
  void end_fault() {
    cluster_->resume(0);
    blocked_.reset();
  }
  RolloutPermit only_permit_of_rollout() {
    const Rollout rollout(*client_, "r");
    rollout.order({.kind = RolloutOrder::Kind::start, .plan = {.version = "1"}}).value();
    return rollout.try_acquire({.id = "me"}).value().permit.value();
  }

  std::optional<test::BlockedLoop> blocked_;
};

TEST_P(BoundsTest, EveryCallReturnsAtItsTimeout) {
  const auto used = handles("n");
  const auto released = handles("released");
  const auto closed = handles("closed");
  const RolloutPermit permit = only_permit_of_rollout();
  Calls calls;
  begin_fault();
  call_the_client(calls, *client_, *used);
  call_locks(calls, *client_, *used);
  call_elections(calls, *client_, *used);
  call_permits(calls, *client_, *used, permit);
  call_the_rest(calls, *client_, *used);
  give_everything_back(calls, *released, *closed);
  calls.expect_all_to_fail_in_time();
  end_fault();
  // What has timed out leaves nothing behind, and what was given back is free.
  for (const std::string name : {"m", "o", "e", "released-lock", "released-ranked"}) {
    EXPECT_TRUE(test::wait_until([&] { return contenders(name) == 0; })) << name;
  }
  // A store that hangs may never see a revocation, and may carry out a write late.
  if (GetParam() == Fault::store_hangs) return;
  EXPECT_TRUE(test::wait_until(
      [&] { return contenders("released-candidate") + contenders("closed-lock") == 0; }));
  EXPECT_TRUE(client_->get("k").value().kvs.empty()) << "a write was sent after its timeout";
}

TEST_P(BoundsTest, AStopRequestEndsEveryWaitEvenDuringProgressReports) {
  const auto all = handles("n");
  only_permit_of_rollout();
  std::stop_source source;
  const std::stop_token stop = source.get_token();
  const auto ignore = [](const auto&) {};
  const AcquireOptions wait{.stop = stop, .on_wait = ignore, .status_interval = 20ms};
  const PermitOptions permit{.stop = stop, .on_wait = ignore, .status_interval = 20ms};
  Calls calls;
  wait_until_stopped(calls, *client_, *all, wait, permit);
  EXPECT_TRUE(test::wait_until([&] { return contenders("n-lock") + contenders("n-ranked") == 4; }));
  begin_fault();
  call_until_stopped(calls, *client_, *all, stop);
  // Long enough for each waiter to be reading the queue for its next report.
  std::this_thread::sleep_for(100ms);
  source.request_stop();
  calls.expect_all_to_fail_in_time();
  end_fault();
  for (const std::string name : {"n-lock", "n-term", "n-ranked"}) {
    EXPECT_TRUE(test::wait_until([&] { return contenders(name) == 1; })) << name;
  }
}

TEST_P(BoundsTest, TimeoutsOfManyDestructorsDoNotAddUp) {
  std::vector<std::unique_ptr<test::Handles>> many;
  for (const std::string name : {"a", "b", "c"}) many.push_back(handles(name));
  Calls calls;
  begin_fault();
  // One after another, their own timeouts add up to more than a minute.
  WITHIN(7s, (many.clear(), false));
  calls.expect_all_to_fail_in_time();
  end_fault();
  if (GetParam() == Fault::store_hangs) return;
  EXPECT_TRUE(test::wait_until([&] { return other_->leases().value().empty(); }));
}

INSTANTIATE_TEST_SUITE_P(, BoundsTest,
                         ::testing::Values(Fault::store_hangs, Fault::loop_is_blocked),
                         [](const auto& test) {
                           return test.param == Fault::store_hangs ? "StoreHangs" : "LoopIsBlocked";
                         });

using AbandonedWaitTest = test::LibraryFixture;

TEST_F(AbandonedWaitTest, ADeadlockedLossCallbackIsReportedAsABlockedLoop) {
  Session session = Session::open(*client_).value();
  std::mutex state;
  const std::stop_callback on_lost(session.lost(), [&] { const std::lock_guard guard(state); });
  const std::lock_guard guard(state);
  const Error closed = session.close().error();
  EXPECT_EQ(closed.code, Errc::unknown_outcome);
  EXPECT_EQ(closed.reason, ErrorReason::loop_blocked);
  const Error unsent = client_->put("k", "v", {.timeout = 1ms}).error();
  EXPECT_EQ(unsent.code, Errc::timed_out);
  EXPECT_EQ(unsent.reason, ErrorReason::loop_blocked);
}

TEST_F(AbandonedWaitTest, AWaiterLeavesTheQueueIfItsProgressCallbackThrows) {
  const auto all = handles("n");
  const auto fail = [](const auto&) { throw std::runtime_error("the log is full"); };
  const AcquireOptions wait{.on_wait = fail};
  Session& session = all->session;
  EXPECT_THROW(std::ignore = Mutex(session, "n-lock").acquire(wait), std::runtime_error);
  EXPECT_THROW(std::ignore = SharedMutex(session, "n-lock").acquire_shared(wait),
               std::runtime_error);
  EXPECT_THROW(std::ignore = MultiMutex(session, {"m", "n-lock"}).acquire(wait),
               std::runtime_error);
  EXPECT_THROW(std::ignore = DetachedLock::acquire(session, "n-lock", {.ttl = 1h}, wait),
               std::runtime_error);
  EXPECT_THROW(std::ignore = Election(session, "n-lock").campaign("me", wait), std::runtime_error);
  EXPECT_THROW(std::ignore = Election(session, "n-lock").stand("me", {.wait = wait}),
               std::runtime_error);
  EXPECT_THROW(std::ignore = Semaphore(session, "n").acquire({.on_wait = fail}),
               std::runtime_error);
  const Rollout rollout(*client_, "r");
  rollout.order({.kind = RolloutOrder::Kind::start, .plan = {.version = "1"}}).value();
  ASSERT_TRUE(rollout.try_acquire({.id = "first"}).value().permit);
  EXPECT_THROW(std::ignore = rollout.acquire({.id = "gone"}, {.on_refusal = fail}),
               std::runtime_error);

  ASSERT_TRUE(all->lock.release() && all->permit.release() && rollout.release("first"));
  const Instant deadline = BootClock::now() + 20s;
  EXPECT_TRUE(MultiMutex(session, {"m", "n-lock"}).acquire({.deadline = deadline}));
  EXPECT_TRUE(Semaphore(session, "n").acquire({.deadline = deadline}));
  EXPECT_TRUE(rollout.acquire({.id = "next"}, {.deadline = deadline}).value().permit);
}

TEST_F(AbandonedWaitTest, ALockOrPermitGrantedDuringAThrowingCallbackIsReleased) {
  const auto all = handles("n");
  // By the time of the exception, the waiter holds the lock or the permit.
  const auto let_in_and_fail = [](auto& held) {
    return [&held](const auto&) {
      EXPECT_TRUE(held.release());
      std::this_thread::sleep_for(200ms);
      throw std::runtime_error("the log is full");
    };
  };
  Mutex mutex(all->session, "n-lock");
  EXPECT_THROW(std::ignore = mutex.acquire({.on_wait = let_in_and_fail(all->lock)}),
               std::runtime_error);
  EXPECT_TRUE(mutex.try_acquire_for(20s));
  Semaphore semaphore(all->session, "n");
  const PermitOptions durable{
      .id = "gone", .durable = true, .on_wait = let_in_and_fail(all->permit)};
  EXPECT_THROW(std::ignore = semaphore.acquire(durable), std::runtime_error);
  EXPECT_TRUE(semaphore.acquire({.deadline = BootClock::now() + 20s}));
}

using LikeCalls = test::LibraryFixture;

TEST_F(LikeCalls, EveryWaitTakesAStopTokenAndADeadlineOfSteadyClock) {
  const auto all = handles("n");
  Session& session = all->session;
  std::stop_source source;
  source.request_stop();
  const std::stop_token stop = source.get_token();
  const auto expect_forms = [&](auto recipe) {
    EXPECT_EQ(recipe.acquire(stop).error().code, Errc::cancelled);
    const auto past = std::chrono::steady_clock::now();
    EXPECT_EQ(recipe.try_acquire_until(past).error().code, Errc::would_block);
    EXPECT_EQ(recipe.try_acquire_for(0s).error().code, Errc::would_block);
    EXPECT_EQ(recipe.acquire({.deadline = past}).error().code, Errc::timed_out);
  };
  expect_forms(Mutex(session, "n-lock"));
  expect_forms(RecursiveMutex(session, "n-lock"));
  expect_forms(SharedMutex(session, "n-lock"));
  expect_forms(MultiMutex(session, {"n-lock"}));
  expect_forms(Semaphore(session, "n"));
  SharedMutex shared(session, "n-lock");
  EXPECT_EQ(shared.try_acquire_shared_until(std::chrono::steady_clock::now()).error().code,
            Errc::would_block);
  EXPECT_EQ(DetachedLock::acquire(session, "d", {.ttl = 1h}, stop).error().code, Errc::cancelled);
  EXPECT_EQ(Election(session, "e").stand("me", stop).error().code, Errc::cancelled);
  EXPECT_EQ(Once(session, "j", {.every = 1h}).begin(stop).error().code, Errc::cancelled);
}

TEST_F(LikeCalls, CommitsKeysAndLimitsTakeEachForm) {
  Session session = Session::open(*client_).value();
  Lock lock = Mutex(session, "n").acquire({}).value();
  const auto expect_forms = [](auto& source) {
    EXPECT_TRUE(source.txn().then(Put{.key = "k"}).commit(1min));
    EXPECT_TRUE(source.txn().then(Put{.key = "k"}).commit({.timeout = 1min}));
    EXPECT_TRUE(source.txn().then(Put{.key = "k"}).commit({}));
    const std::vector<Compare> both{exists("k"), absent("other")};
    EXPECT_TRUE(source.txn().when(both).when({.key = "other"}).commit().value().succeeded);
  };
  expect_forms(*client_);
  expect_forms(lock);
  EXPECT_TRUE(lock.txn().commit_and_release({.timeout = 1min}));
  EXPECT_EQ(std::format("{} {}", Fence{7}, SessionState::safe), "7 safe");

  const std::string_view text = std::string_view("key and more").substr(0, 3);
  ASSERT_TRUE(client_->put(text, text));
  EXPECT_EQ(client_->get(text).value().kvs.at(0).value, "key");
  EXPECT_EQ(client_->erase(text).value().deleted, 1);

  EXPECT_TRUE(Semaphore(session, "s", {.initial_limit = 3}).try_acquire({.weight = 3}));
  EXPECT_TRUE(Semaphore(session, "s", {.limit = {{3}}}).acquire({}));
  ASSERT_TRUE(Semaphore::set_limit(*client_, "s", 4));
  EXPECT_TRUE(Semaphore(session, "s", {.limit = 4}).try_acquire({.weight = 4}));
}

}  // namespace
}  // namespace conclave
