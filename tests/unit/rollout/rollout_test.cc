#include "conclave/rollout/rollout.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <stop_token>
#include <thread>

#include <gtest/gtest.h>

#include "conclave/base/bytes.h"
#include "conclave/base/os/host_identity.h"
#include "conclave/base/text/format.h"
#include "conclave/registry/presence.h"
#include "conclave/rollout/orders/plan_change.h"
#include "conclave/rollout/plan/time_zones.h"
#include "conclave/rollout/plan/windows.h"
#include "conclave/rollout/stored/entries.h"
#include "conclave/rollout/stored/host_reports.h"
#include "conclave/rollout/summary.h"
#include "conclave/session/store_calls.h"

#include "tests/support/forgetful_store.h"
#include "tests/support/local_store.h"

namespace conclave {
namespace {

using namespace std::chrono_literals;
using Order = RolloutOrder::Kind;
using Reason = RolloutReason;

class RolloutTest : public testing::Test {
 protected:
  void start(const RolloutPlan& plan) {
    rollout.order({.kind = Order::start, .plan = plan}).value();
  }
  RolloutAdmission ask(const std::string& id) {
    return rollout.try_acquire({.id = id, .machine = id, .drain_host = id, .rechecks = true})
        .value();
  }
  void upgrade(const std::string& id) { rollout.finish(ask(id).permit.value(), {}).value(); }
  void order(Order kind, const std::string& host = "") {
    rollout.order({.kind = kind, .host = host}).value();
  }
  void apply(Op op) { session::commit(store, {.success = {std::move(op)}}).value(); }
  // The leases of this store do not expire by themselves.
  void end_timer(const std::string& key) { apply(Delete{.key = key}); }
  void announce(const std::string& id, const std::string& host, const std::string& status = "up") {
    apply(Put{.key = "+svc/web/" + id + "/instance",
              .value = "address=" + host + ":80\nstatus=" + status + "\n"});
  }
  std::string stored(const std::string& key) {
    return session::read(store, {.key = key}).value().kvs.at(0).value;
  }
  RolloutAdmission report(const std::string& id, std::int64_t ticket,
                          const std::string& failure = "") {
    return rollout
        .try_acquire({.id = id,
                      .machine = id,
                      .rechecks = true,
                      .rechecked = RolloutRecheck{ticket, failure}})
        .value();
  }

  test::LocalStore store;
  Rollout rollout{store, "r"};
  const rollout::Keys keys{"r"};
};

TEST_F(RolloutTest, EachClientOfAProgramIsAdvisedForItsOwnNamespace) {
  for (const std::string name : {"a/", "b/", ""}) {
    test::ForgetfulStore client(store);
    client.claim_namespace(name);
    const Rollout missing(client, "r");
    const std::string wanted = "there is no rollout r; plan it with conclave " +
                               (name.empty() ? "" : "--namespace " + name + " ") +
                               "rollout start r --version VERSION";
    EXPECT_EQ(missing.status().error().message, wanted);
    EXPECT_EQ(missing.order({.kind = Order::pause}).error().message, wanted);
    EXPECT_EQ(missing.try_acquire({.id = "h"}).value().refusal.text, wanted);
  }
}

TEST_F(RolloutTest, AQuestionCostsTheSameInTenTimesTheFleet) {
  for (const std::chrono::milliseconds deadline : {0h, 1h}) {
    const auto bytes_of_questions = [&](std::int64_t fleet) {
      const Rollout large(store, "r" + std::to_string(fleet + deadline.count()));
      large
          .order({.kind = Order::start,
                  .plan = {.fleet = fleet, .limit = {fleet / 10}, .deadline = deadline}})
          .value();
      const auto asks = [&](const std::string& id) {
        return large.try_acquire({.id = id}).value();
      };
      for (std::int64_t i = 0; i < fleet / 10; ++i) EXPECT_TRUE(asks(std::to_string(i)).permit);
      const std::size_t before = store.bytes_fetched();
      EXPECT_EQ(asks("next").refusal.reason, Reason::full);
      EXPECT_TRUE(asks("0").permit.value().resumed);
      EXPECT_TRUE(large.release("3").value());
      EXPECT_TRUE(asks("next").permit);
      EXPECT_EQ(asks("last").refusal.reason, Reason::full);
      return store.bytes_fetched() - before;
    };
    EXPECT_LT(bytes_of_questions(2000), bytes_of_questions(200) * 11 / 10);
  }
}

TEST_F(RolloutTest, AQuestionFindsAnOverduePermitThatIsNotTheOldest) {
  start({.fleet = 100, .limit = {10}, .deadline = 1h});
  for (const char* id : {"a", "b", "c"}) EXPECT_TRUE(ask(id).permit);
  end_timer(rollout::Keys::of(keys.deadline_timers, "b"));
  EXPECT_EQ(ask("d").refusal.reason, Reason::stopped);
}

TEST_F(RolloutTest, AQuestionFindsAnOverduePermitOfADeadlineThatWasRemoved) {
  RolloutPlan plan{.fleet = 100, .limit = {10}};
  start(plan);
  EXPECT_TRUE(ask("a").permit);
  plan.deadline = 1h;
  rollout.order({.kind = Order::set, .plan = plan}).value();
  EXPECT_TRUE(ask("b").permit);
  plan.deadline = {};
  rollout.order({.kind = Order::set, .plan = plan}).value();
  end_timer(rollout::Keys::of(keys.deadline_timers, "b"));
  EXPECT_EQ(ask("c").refusal.reason, Reason::stopped);
}

TEST_F(RolloutTest, ALateReportNeverReplacesANewerOne) {
  start({.version = "1", .fleet = 1, .limit = {1}});
  test::ForgetfulStore network(store);
  const std::string key = rollout::Keys::of(keys.reports, "a");
  const rollout::HostReporter reporter(network, "r", "a");
  reporter.report({"working"});
  for (const char* newer : {"working", "checking"}) {
    network.delay_next(key);
    reporter.report({"rebooting"});
    reporter.report({newer});
    network.deliver_delayed();
    EXPECT_TRUE(stored(key).find(newer) != std::string::npos) << stored(key);
  }
  network.delay_next(key);
  reporter.withdraw();
  reporter.report({"returning"});
  network.deliver_delayed();
  EXPECT_TRUE(stored(key).find("returning") != std::string::npos);
  network.delay_next(key);
  reporter.report({"working"});
  reporter.withdraw();
  network.deliver_delayed();
  EXPECT_TRUE(session::read(store, {.key = key}).value().kvs.empty());
}

TEST_F(RolloutTest, ALateNoteNeverReplacesANewerOne) {
  start({.version = "1", .limit = {1}, .hosts = {{"a"}, {"b"}}});
  ASSERT_TRUE(ask("a").permit);
  test::ForgetfulStore network(store);
  const std::string key = rollout::Keys::of(keys.notes, "b");
  network.delay_next(key);
  for (int request = 0; request < 2; ++request) {
    std::stop_source stop;
    const RolloutWait wait{.stop = stop.get_token(),
                           .on_refusal = [&](const RolloutRefusal&) { stop.request_stop(); }};
    static_cast<void>(Rollout(network, "r").acquire({.id = "b"}, wait));
  }
  const std::int64_t written_at = session::read(store, {.key = key})->kvs.at(0).mod_revision;
  network.deliver_delayed();
  EXPECT_EQ(session::read(store, {.key = key})->kvs.at(0).mod_revision, written_at);
}

TEST_F(RolloutTest, ALateCheckInNeverReplacesThatOfALaterProcess) {
  start({.version = "1", .fleet = 1, .limit = {1}});
  test::ForgetfulStore network(store);
  network.delay_next(keys.check_ins);
  EXPECT_FALSE(rollout::HostReporter(network, "r", "a").check_in(1s, 1min));
  EXPECT_TRUE(rollout::HostReporter(network, "r", "a").check_in(2s, 1min));
  EXPECT_TRUE(rollout::HostReporter(network, "r", "a").check_in(3s, 1min));
  EXPECT_EQ(network.writes_sent(), 3);
  network.deliver_delayed();
  const std::string check_in = stored(rollout::Keys::of(keys.check_ins, "a"));
  EXPECT_TRUE(check_in.find("every_ms=3000\n") != std::string::npos) << check_in;
}

TEST_F(RolloutTest, ABadReleaseStopsAtTheCanaryAndTheNextBeginsClean) {
  start(
      {.version = "1", .fleet = 4, .limit = {4}, .waves = {{1}, {100, true}}, .failure_budget = 3});
  const RolloutPermit canary = ask("a").permit.value();
  EXPECT_EQ(ask("b").refusal.reason, Reason::wave_at_work);
  EXPECT_EQ(rollout.try_acquire({.id = "a", .machine = "twin"}).value().refusal.reason,
            Reason::other_host);
  rollout.finish(canary, {RolloutResult::Kind::failure, "bad"}).value();
  rollout.order({.kind = Order::resume}).value();
  EXPECT_EQ(ask("b").refusal.reason, Reason::stopped);
  EXPECT_EQ(ask("a").refusal.reason, Reason::failed);
  start({.version = "2"});
  rollout.finish(ask("a").permit.value(), {}).value();
  EXPECT_EQ(ask("a").refusal.reason, Reason::done);
}

TEST_F(RolloutTest, AStandingPermitIsIdempotentAndIsFreedInAFullStore) {
  EXPECT_EQ(ask("a").refusal.reason, Reason::no_plan);
  start({});
  EXPECT_FALSE(rollout.try_acquire({.id = "a"}).value().permit.value().resumed);
  EXPECT_TRUE(rollout.try_acquire({.id = "a"}).value().permit.value().resumed);
  EXPECT_EQ(ask("b").refusal.reason, Reason::full);
  store.set_full(true);
  EXPECT_TRUE(rollout.release("a").value());
  EXPECT_FALSE(rollout.release("a").value());
  EXPECT_EQ(Rollout::names(store).value(), std::vector<std::string>{"r"});
}

TEST_F(RolloutTest, WaitingHostsAllFinishWithinTheLimit) {
  start({.version = "1",
         .fleet = 12,
         .limit = {2},
         .zone_limit = Share{1},
         .waves = {{1}, {50, true}, {100, true}}});
  std::atomic<int> at_work = 0;
  std::vector<std::jthread> hosts(12);
  for (std::size_t i = 0; i < hosts.size(); ++i) {
    hosts[i] = std::jthread([&, i] {
      const auto asked = rollout.acquire({.id = std::to_string(i), .zone = std::to_string(i % 3)});
      EXPECT_LE(++at_work, 2);
      EXPECT_LE(rollout.status().value().running, 2);
      --at_work;
      EXPECT_TRUE(rollout.finish(asked.value().permit.value(), {}));
    });
  }
  hosts.clear();
  EXPECT_EQ(rollout.status().value().outcome, RolloutState::Outcome::succeeded);
}

TEST_F(RolloutTest, OnlyTimersEndASoakAndADeadline) {
  RolloutPlan plan{
      .version = "1", .waves = {{1}, {100, true}}, .soak = 1h, .failure_budget = 9, .deadline = 1h};
  start(plan);
  upgrade("a");
  // As if the clock of that host were decades behind.
  apply(Put{.key = keys.ended,
            .value = "ended_ms=1\ntimer_ms=3600000\ntimer=" + keys.soak_timer + "\n"});
  EXPECT_EQ(ask("b").refusal.reason, Reason::soaking);
  end_timer(keys.soak_timer);
  plan.soak = 2h;
  rollout.order({.kind = Order::set, .plan = plan}).value();
  EXPECT_EQ(ask("b").refusal.reason, Reason::soaking);
  // Release 0.2.0 names no timer, so its time counts.
  apply(Put{.key = keys.ended, .value = "ended_ms=1\n"});
  ASSERT_TRUE(ask("b").permit);
  EXPECT_EQ(rollout.status().value().failures, 0);
  end_timer(keys.deadline_timers + "b");
  EXPECT_EQ(rollout.status().value().failures, 1);
  order(Order::retry, "b");
  EXPECT_EQ(rollout.status().value().hosts.at(0).state, RolloutHost::State::running);
}

TEST_F(RolloutTest, ASoakThatAnOlderReleaseHasLengthenedOutlastsItsTimer) {
  start({.version = "1", .waves = {{1}, {100, true}}, .soak = 1s});
  upgrade("a");
  rollout::StoredPlan plan = rollout::StoredPlan::decode(stored(keys.plan)).value();
  plan.terms.soak = 2h;
  apply(Put{.key = keys.plan, .value = plan.encode()});
  end_timer(keys.soak_timer);
  EXPECT_EQ(ask("b").refusal.reason, Reason::soaking);
}

TEST_F(RolloutTest, AWaiterEndsASoakWhoseLeaseTheStoreKeepsRestarting) {
  start({.version = "1", .waves = {{1}, {100, true}}, .soak = 50ms});
  upgrade("a");
  EXPECT_TRUE(rollout.acquire({.id = "b"}).value().permit);
}

TEST_F(RolloutTest, AReaderEndsADeadlineWhoseLeaseTheStoreKeepsRestarting) {
  start({.version = "1", .deadline = 50ms});
  ASSERT_TRUE(ask("a").permit);
  while (rollout.status().value().outcome != RolloutState::Outcome::stopped) {
    std::this_thread::yield();
  }
  const auto outcome_for_others = [this] { return Rollout(store, "r").status().value().outcome; };
  EXPECT_EQ(outcome_for_others(), RolloutState::Outcome::under_way);
  rollout.count_overdue().value();
  EXPECT_EQ(outcome_for_others(), RolloutState::Outcome::stopped);
}

TEST_F(RolloutTest, AWatchEndsADeadlineWhoseLeaseTheStoreKeepsRestarting) {
  start({.version = "1", .deadline = 50ms});
  ASSERT_TRUE(ask("a").permit);
  std::stop_source stop;
  std::string first_event;
  const auto on_event = [&](const RolloutEvent& event) {
    if (stop.request_stop()) first_event = event.kind;
  };
  rollout.watch(on_event, {.stop = stop.get_token()}).value();
  EXPECT_EQ(first_event, "failure");
}

TEST_F(RolloutTest, AWarningLastsUntilTheNextSuccessAlsoInAStandingPlan) {
  start({});
  rollout.finish(ask("a").permit.value(), {.warning = "it has killed a daemon"}).value();
  EXPECT_EQ(rollout.status().value().warnings.at(0).text, "it has killed a daemon");
  upgrade("a");
  EXPECT_TRUE(rollout.status().value().warnings.empty());
}

TEST_F(RolloutTest, AnotherClusterIsPausedUntilResume) {
  start({.version = "1"});
  store.set_cluster_id(0xfedc'ba98'7654'3210);
  EXPECT_EQ(ask("a").refusal.reason, Reason::paused);
  EXPECT_TRUE(rollout.status().value().paused);
  order(Order::forgive);
  start({.version = "2"});
  EXPECT_NE(ask("a").refusal.text.find("restored"), std::string::npos);
  order(Order::resume);
  EXPECT_TRUE(ask("a").permit);
}

TEST_F(RolloutTest, ADoneHostRunsAgainAfterARetryOrOnANewMachine) {
  start({.version = "1", .fleet = 2, .waves = {{1}, {100, true}}, .soak = 1h});
  const RolloutPermit first = ask("a").permit.value();
  rollout.finish(first, {}).value();
  order(Order::retry, "a");
  const RolloutPermit second = ask("a").permit.value();
  EXPECT_FALSE(second.repeats(first));
  rollout.finish(second, {}).value();

  const RolloutRequest fresh{.id = "a", .machine = "fresh"};
  rollout.finish(rollout.try_acquire(fresh).value().permit.value(), {}).value();
  EXPECT_EQ(rollout.try_acquire(fresh).value().refusal.reason, Reason::done);
  EXPECT_EQ(ask("a").refusal.reason, Reason::done);
  EXPECT_EQ(ask("b").refusal.reason, Reason::soaking);
}

TEST_F(RolloutTest, AHostThatIsDueKeepsTheRolloutUnderWay) {
  start({.version = "1", .fleet = 1});
  rollout.finish(ask("a").permit.value(), {RolloutResult::Kind::postponed}).value();
  upgrade("b");
  EXPECT_EQ(rollout.status().value().outcome, RolloutState::Outcome::under_way);
  order(Order::skip, "a");
  EXPECT_EQ(rollout.status().value().outcome, RolloutState::Outcome::succeeded);
}

// Has a host wait on a thread of its own, until the object is destroyed.
class WaitingHost {
 public:
  WaitingHost(const Rollout& rollout, const RolloutRequest& request)
      : thread_([&rollout, request](const std::stop_token& stop) {
          static_cast<void>(rollout.acquire(request, {.stop = stop}));
        }) {
    await(rollout, request.id, RolloutHost::State::waiting);
  }
  static void await(const Rollout& rollout, const std::string& id, RolloutHost::State state) {
    const auto is_it = [&](const RolloutHost& host) {
      return host.id == id && host.state == state;
    };
    while (std::ranges::none_of(rollout.status().value().hosts, is_it))
      std::this_thread::sleep_for(2ms);
  }

 private:
  std::jthread thread_;
};

TEST_F(RolloutTest, ACanaryThatDoesNotWaitPassesThoseWhoWaitForIt) {
  start({.version = "1", .canaries = {"a"}});
  const WaitingHost other(rollout, {.id = "b", .zone = "z"});
  EXPECT_TRUE(rollout.try_acquire({.id = "a", .zone = "z"}).value().permit);
}

TEST_F(RolloutTest, KeepUpCountsMachinesThatAreDownOrAtWork) {
  for (const char* host : {"a", "b", "c", "d"}) announce(host, host);
  announce("a2", "A.");
  start({.version = "1", .limit = {4}, .keep_up = {{"web", 3}}});
  EXPECT_EQ(rollout.try_acquire({.id = "a"}).value().refusal.reason, Reason::no_drain_host);
  apply(Put{.key = "+svc/web/d/override", .value = "weight=0\n"});
  EXPECT_EQ(ask("a").refusal.text, "keep-up web=3: only 2 instances would stay up");
  ASSERT_TRUE(ask("b").permit);
  EXPECT_EQ(ask("c").refusal.reason, Reason::keep_up);
  EXPECT_EQ(rollout.status().value().obstacles.at(0).reason, Reason::keep_up);
  EXPECT_TRUE(ask("d").permit);
}

TEST_F(RolloutTest, KeepUpWaitsForThePermitOfAnotherRollout) {
  for (const char* host : {"a", "b"}) announce(host, host);
  start({.version = "1", .keep_up = {{"web", 1}}});
  const Rollout reboots(store, "reboots");
  reboots.order({.kind = Order::start}).value();
  ASSERT_TRUE(reboots.try_acquire({.id = "b"}).value().permit);
  EXPECT_EQ(ask("a").refusal.reason, Reason::keep_up);
  const WaitingHost a(rollout, {.id = "a", .drain_host = "a"});
  EXPECT_FALSE(rollout.status().value().shortage);
  ASSERT_TRUE(reboots.release("b").value());
  WaitingHost::await(rollout, "a", RolloutHost::State::running);
}

TEST_F(RolloutTest, ABrokenHostPassesThoseWhoWaitForCapacity) {
  for (const char* host : {"a", "b", "c"}) announce(host, host);
  start({.version = "1", .limit = {3}, .keep_up = {{"web", 3}}});
  const WaitingHost a(rollout, {.id = "a", .drain_host = "a"});
  const WaitingHost b(rollout, {.id = "b", .drain_host = "b"});
  announce("b", "b", "down");
  WaitingHost::await(rollout, "b", RolloutHost::State::running);
  EXPECT_EQ(rollout.status().value().running, 1);
  for (const char* host : {"d", "e"}) announce(host, host);
  WaitingHost::await(rollout, "a", RolloutHost::State::running);
}

TEST_F(RolloutTest, AHostThatTheServiceCannotSpareLetsOthersPass) {
  for (const char* id : {"a1", "a2"}) announce(id, "a");
  announce("b", "b");
  start({.version = "1", .keep_up = {{"web", 2}}});
  const WaitingHost large(rollout, {.id = "a", .drain_host = "a"});
  EXPECT_TRUE(rollout.acquire({.id = "b", .drain_host = "b"}).value().permit);
}

TEST_F(RolloutTest, ABrokenHostPassesARetryAndTheStatusSaysThatItIsNotCovered) {
  for (const char* host : {"a", "b"}) announce(host, host);
  start({.version = "1", .keep_up = {{"web", 1}}});
  upgrade("a");
  order(Order::retry, "a");
  announce("b", "b", "down");
  const WaitingHost again(rollout, {.id = "a", .drain_host = "a"});
  ASSERT_TRUE(rollout.acquire({.id = "c", .drain_host = "c"}).value().permit);
  EXPECT_TRUE(rollout.status().value().hosts.at(0).note.starts_with("keep-up does not cover it"));
}

TEST_F(RolloutTest, TheStatusNamesTheHostsThatNoObstacleConcerns) {
  using Ids = std::vector<std::string>;
  start({.version = "1", .limit = {3}, .waves = {{1}, {2}}, .canaries = {"a"}});
  EXPECT_EQ(rollout.status().value().admissible, Ids{"a"});
  order(Order::pause);
  EXPECT_EQ(rollout.status().value().admissible, Ids{});
  order(Order::resume);
  const RolloutPermit canary = ask("a").permit.value();
  EXPECT_EQ(rollout.status().value().admissible, Ids{});
  rollout.finish(canary, {}).value();
  upgrade("b");
  order(Order::retry, "b");
  EXPECT_EQ(rollout.status().value().admissible, Ids{"b"});

  announce("a", "a");
  start({.version = "2", .keep_up = {{"web", 1}}});
  for (const std::string id : {"a", "b"}) {
    apply(Put{.key = keys.gate + id,
              .value = session::encode_record(rollout::Waiter{.id = id, .drain_host = id})});
  }
  EXPECT_EQ(rollout.status().value().admissible, Ids{"b"});
}

TEST_F(RolloutTest, AnOrderTakesAnyNameOfAKnownHostAndNoOther) {
  start({.version = "1", .fleet = 2});
  for (const std::string number : {"1", "2"}) {
    const RolloutRequest request{.id = "db-" + number + ".lan",
                                 .machine = formatted("db-{0}-9a3f01c{0}-0123456789abcdef", number),
                                 .drain_host = "10.0.0." + number,
                                 .drain_aliases = {"172.17.0.1"}};
    rollout.finish(rollout.try_acquire(request).value().permit.value(), {}).value();
  }
  start({.version = "2", .fleet = 2});
  for (const char* name : {"db-2.lan", "db-2", "10.0.0.2"}) {
    order(Order::hold, name);
    EXPECT_EQ(ask("db-2.lan").refusal.reason, Reason::held) << name;
    order(Order::unhold, name);
  }
  for (const Order kind : {Order::hold, Order::skip, Order::retire}) {
    const auto refusal = [&](const char* host) {
      return rollout.order({.kind = kind, .host = host}).error().message;
    };
    EXPECT_TRUE(refusal("db2.lan").contains("the nearest name is db-2.lan"));
    EXPECT_TRUE(refusal("172.17.0.1").contains("ambiguous"));
  }
  rollout.order({.kind = Order::hold, .host = "db-3", .force = true}).value();
  EXPECT_EQ(ask("db-3").refusal.reason, Reason::held);
}

TEST_F(RolloutTest, TheHostsOfEarlierVersionsAreNamedWhileTheFleetLacksSome) {
  const auto absent = [this] {
    std::string ids;
    for (const RolloutHost& host : rollout.status().value().hosts)
      ids += host.never_asked ? host.id : "";
    std::ranges::sort(ids);
    return ids;
  };
  start({.version = "1", .fleet = 4});
  for (const char* id : {"a", "b", "c", "d"}) upgrade(id);
  order(Order::retire, "d");
  start({.version = "2", .fleet = 4});
  EXPECT_EQ(absent(), "abc");
  start({.version = "3", .fleet = 2});
  EXPECT_EQ(absent().size(), 2U);
  upgrade("b");
  EXPECT_EQ(absent(), "ac");
  upgrade("a");
  EXPECT_EQ(absent(), "");
  EXPECT_EQ(rollout.status().value().outcome, RolloutState::Outcome::succeeded);
}

TEST(RolloutMachines, GoByTheMachineIdOrElseByTheStateDirectory) {
  EXPECT_TRUE(is_same_host("db-9a3f01c2-0123456789abcdee", "db-9a3f01c2-0123456789abcdef"));
  EXPECT_FALSE(is_same_host("db-9a3f01c3-0123456789abcdef", "db-9a3f01c2-0123456789abcdef"));
  EXPECT_FALSE(is_same_host("db-0-0123456789abcdee", "db-0-0123456789abcdef"));
}

TEST(RolloutMachines, StayTheSameWhenTheHostIsRenamed) {
  EXPECT_TRUE(is_same_host("web-1-9a3f01c2-0123456789abcdef", "db-9a3f01c2-0123456789abcdef"));
  EXPECT_TRUE(is_same_host("web-1-0-0123456789abcdef", "db-0-0123456789abcdef"));
  EXPECT_FALSE(is_same_host("east-1-a", "west-1-a"));
  EXPECT_FALSE(
      is_same_host("00000001-0000-1000-8000-0123456789ab", "00000002-0000-1000-8000-0123456789ab"));
}

TEST_F(RolloutTest, TheNextWaveWaitsForTheRechecks) {
  start({.version = "1",
         .limit = {2},
         .waves = {{2}, {4}, {100, true}},
         .soak = 1h,
         .failure_budget = 2,
         .recheck = true});
  upgrade("a");
  end_timer(keys.soak_timer);
  EXPECT_EQ(ask("a").recheck, 0);
  upgrade("b");
  EXPECT_EQ(ask("a").recheck, 0);
  end_timer(keys.soak_timer);
  const std::int64_t ticket = ask("a").recheck;
  EXPECT_EQ(report("a", ticket - 1).recheck, ticket);
  EXPECT_EQ(report("a", ticket).recheck, 0);
  EXPECT_EQ(ask("c").refusal.text, "wave 1 waits for the recheck of: b");
  order(Order::skip, "b");

  upgrade("c");
  upgrade("d");
  end_timer(keys.soak_timer);
  EXPECT_EQ(report("c", ask("c").recheck, "unhealthy").refusal.reason, Reason::failed);
  EXPECT_EQ(report("d", ask("d").recheck).refusal.reason, Reason::done);
  EXPECT_EQ(rollout.status().value().failures, 1);
  upgrade("e");
  EXPECT_EQ(rollout.acquire({.id = "e", .machine = "e", .rechecks = true}).value().recheck, 0);
}

TEST_F(RolloutTest, ARecheckThatMissesTheDeadlineCountsAsOneFailure) {
  start({.version = "1", .canaries = {"a"}, .soak = 1h, .deadline = 1h, .recheck = true});
  upgrade("a");
  end_timer(keys.soak_timer);
  EXPECT_EQ(ask("b").refusal.reason, Reason::rechecking);
  EXPECT_EQ(rollout.status().value().outcome, RolloutState::Outcome::under_way);
  end_timer(keys.recheck_timer);
  EXPECT_EQ(rollout.status().value().outcome, RolloutState::Outcome::stopped);
  EXPECT_EQ(ask("b").refusal.reason, Reason::stopped);
  EXPECT_EQ(rollout.status().value().failures, 1);
  order(Order::forgive);
  EXPECT_EQ(ask("b").refusal.reason, Reason::rechecking);
  EXPECT_TRUE(rollout.status().value().hosts.back().recheck_overdue);
  report("a", ask("a").recheck);
  EXPECT_TRUE(ask("b").permit);
}

TEST_F(RolloutTest, ACanaryThatComesBackLateDoesNotOpenTheNextWave) {
  start({.version = "1", .canaries = {"a"}, .deadline = 1h, .recheck = true});
  upgrade("a");
  end_timer(keys.soak_timer);
  end_timer(keys.recheck_timer);
  report("a", ask("a").recheck);
  EXPECT_EQ(ask("b").refusal.reason, Reason::stopped);
}

TEST_F(RolloutTest, OnlyListedHostsAreCounted) {
  RolloutPlan plan{.version = "1", .failure_budget = 9, .hosts = {{"a"}, {"b"}, {"c"}, {"d"}}};
  start(plan);
  upgrade("a");
  rollout.finish(ask("b").permit.value(), {RolloutResult::Kind::failure, "bad"}).value();
  order(Order::skip, "c");
  plan.hosts = {{"d"}, {"e"}};
  rollout.order({.kind = Order::set, .plan = plan}).value();
  const RolloutState state = rollout.status().value();
  EXPECT_EQ(state.done + state.failed + state.skipped, 0);
  EXPECT_EQ(state.hosts.size(), 2U);
  upgrade("d");
  upgrade("e");
  EXPECT_EQ(rollout.status().value().done, 2);
  EXPECT_EQ(rollout.status().value().outcome, RolloutState::Outcome::succeeded);
}

// These names are stored and printed, so an enumerator must not be renamed unnoticed.
TEST(RolloutNames, AreThoseOfEarlierReleases) {
  const auto names_up_to = []<class Enum>(Enum last) {
    std::string all;
    for (int i = 0; i <= std::to_underlying(last); ++i)
      all.append(name_of(static_cast<Enum>(i))).append(" ");
    return all;
  };
  EXPECT_EQ(names_up_to(RolloutState::Outcome::aborted),
            "under_way succeeded some_failed stopped aborted ");
  EXPECT_EQ(names_up_to(RolloutHost::State::done),
            "running overdue failed waiting due skipped done ");
  EXPECT_EQ(names_up_to(Reason::group_short),
            "no_plan not_standing other_machine done skipped failed aborted stopped paused held "
            "window_closed canaries_first wave_at_work soaking waves_over full zone_full queued "
            "rechecking keep_up not_listed no_drain_host group_busy group_short ");
}

TEST_F(RolloutTest, AShortageNamesItsCausesAndWhoMayStartAllTheSame) {
  for (const char* host : {"a", "b", "c"}) announce(host, host);
  announce("d", "d", "down");
  const registry::Presence presence{registry::encode_location({.address = "c:80"}, {}), 4};
  apply(Put{.key = registry::presence_key("web", "c"),
            .value = presence.encode(store.cluster_id(), 0)});
  apply(Delete{.key = "+svc/web/c/instance"});
  start({.version = "1", .fleet = 4, .keep_up = {{"web", 3}}});
  RolloutState state = rollout.status().value();
  EXPECT_EQ(state.obstacles.at(0).text,
            "keep-up web=3: only 1 instance would stay up; web/d is down, web/c is gone");
  EXPECT_TRUE(state.shortage.value().blocks);
  EXPECT_EQ(state.also_admissible, "hosts that keep-up can spare");
  order(Order::pause);
  state = rollout.status().value();
  EXPECT_FALSE(state.shortage.value().blocks);
  EXPECT_EQ(state.also_admissible, "");
}

TEST_F(RolloutTest, AHostOfAnotherServiceIsNotTakenForAWrongDrainHost) {
  announce("a", "a");
  apply(Put{.key = "+svc/db/x/instance", .value = "address=x:5432\n"});
  start({.version = "1", .limit = {2}, .keep_up = {{"web", 1}}});
  ASSERT_TRUE(ask("x").permit && ask("y").permit);
  const RolloutState state = rollout.status().value();
  for (const RolloutHost& host : state.hosts) {
    EXPECT_EQ(host.uncovered, host.id == "y");
  }
}

TEST_F(RolloutTest, AFailedRecheckOfACanaryStopsTheRollout) {
  start({.version = "1", .canaries = {"a"}, .failure_budget = 9, .recheck = true});
  upgrade("a");
  end_timer(keys.soak_timer);
  report("a", ask("a").recheck, "unhealthy");
  EXPECT_EQ(ask("b").refusal.reason, Reason::stopped);
}

TEST_F(RolloutTest, ACanaryWhoseRecheckFailsAfterAForgivenDelayHoldsTheOthersBack) {
  start({.version = "1", .canaries = {"a"}, .deadline = 1h, .recheck = true});
  upgrade("a");
  end_timer(keys.soak_timer);
  end_timer(keys.recheck_timer);
  EXPECT_EQ(ask("b").refusal.reason, Reason::stopped);
  order(Order::forgive);
  report("a", ask("a").recheck, "unhealthy");
  EXPECT_EQ(ask("b").refusal.reason, Reason::stopped);
}

TEST_F(RolloutTest, AListGivesTheFleetAndTheZonesAndRefusesOthers) {
  const RolloutPlan plan{.version = "1",
                         .limit = {100, true},
                         .zone_limit = Share{1},
                         .hosts = {{"c"}, {"b", "east"}, {"a", "east"}}};
  start(plan);
  start(plan);
  EXPECT_EQ(ask("ab").refusal.reason, Reason::not_listed);
  ASSERT_TRUE(ask("a").permit);
  EXPECT_EQ(ask("b").refusal.reason, Reason::zone_full);
  const RolloutState state = rollout.status().value();
  EXPECT_EQ(state.plan.fleet, 3);
  ASSERT_EQ(state.hosts.size(), 3U);
  for (const RolloutHost& host : state.hosts) EXPECT_EQ(host.never_asked, host.id == "c");
  start({.version = "2"});
  EXPECT_TRUE(rollout.terms().value().plan.hosts.empty());
}

TEST_F(RolloutTest, ALostListIsAwaitedUntilAnOperatorNamesTheHosts) {
  const auto set = [&](auto RolloutPlan::*term, const auto& value) {
    rollout::PlanChange change;
    change.set(term, value);
    change.commit(rollout, Order::set).value();
  };
  using Hosts = std::vector<RolloutPlan::Host>;
  const auto lose_list = [&] { apply(Delete{keys.list, prefix_end(keys.list)}); };
  start({.version = "1", .limit = {3}, .hosts = {{"a"}, {"b"}}});
  lose_list();
  set(&RolloutPlan::limit, Share{5});
  EXPECT_EQ(ask("x").refusal.reason, Reason::not_listed);

  set(&RolloutPlan::hosts, Hosts{{"a"}, {"b"}});
  set(&RolloutPlan::limit, Share{4});
  EXPECT_TRUE(ask("a").permit);
  EXPECT_EQ(ask("x").refusal.reason, Reason::not_listed);

  lose_list();
  set(&RolloutPlan::hosts, Hosts{});
  EXPECT_TRUE(ask("x").permit);
}

TEST_F(RolloutTest, OnlyTheNewTermsRaiseTheFormat) {
  int version = 0;
  const auto format_of = [&](RolloutPlan plan) {
    plan.version = std::to_string(++version);
    plan.canaries = {"a"};
    start(plan);
    return session::Fields::of(stored(keys.plan)).text("format");
  };
  EXPECT_EQ(format_of({.keep_up = {{"web", 1}}}), "2");
  EXPECT_EQ(format_of({.recheck = true}), "2");
  EXPECT_EQ(format_of({.hosts = {{"a"}}}), "2");
  EXPECT_EQ(format_of({.soak = 1h, .deadline = 1h}), "1");
}

TEST_F(RolloutTest, AFullStoreTakesADeletion) {
  start({.version = "1"});
  store.set_full(true);
  order(Order::erase);
  EXPECT_TRUE(Rollout::names(store).value().empty());
}

TEST_F(RolloutTest, TheNextPlanKeepsTheSafeguardsUnlessTheyAreDropped) {
  const RolloutPlan first{.version = "1",
                          .fleet = 2,
                          .limit = {2},
                          .zone_limit = Share{1},
                          .waves = {{1}, {100, true}},
                          .canaries = {"a"},
                          .soak = 1h,
                          .failure_budget = 2,
                          .deadline = 1h,
                          .release_overdue = true,
                          .keep_up = {{"web", 2}},
                          .recheck = true,
                          .hosts = {{"a"}, {"b"}},
                          .ignore_groups = true};
  rollout::PlanChange next;
  const auto started = [&] {
    next.commit(rollout, Order::start).value();
    return rollout.terms().value().plan;
  };
  RolloutPlan expected = first;
  expected.version = "2";
  expected.limit = {1};
  expected.failure_budget = 1;
  expected.ignore_groups = false;
  next.set(&RolloutPlan::version, "2");
  start(first);
  EXPECT_EQ(started(), expected);
  EXPECT_EQ(started(), expected) << "the same command can be repeated";
  order(Order::abort);
  EXPECT_EQ(started(), expected);

  next.set(&RolloutPlan::fleet, 5);
  next.set(&RolloutPlan::deadline, 0ms);
  expected.fleet = 5;
  expected.hosts.clear();
  expected.deadline = 0ms;
  expected.release_overdue = false;
  start(first);
  EXPECT_EQ(started(), expected);
  EXPECT_NE(ask("x").refusal.reason, Reason::not_listed);

  next.reset();
  start(first);
  EXPECT_EQ(started(), (RolloutPlan{.version = "2", .fleet = 5}));

  next = {};
  start(first);
  order(Order::abort);
  const RolloutPlan standing = started();
  EXPECT_TRUE(standing.is_standing());
  EXPECT_EQ(standing.keep_up, first.keep_up);
}

TEST(RolloutWindows, FollowBothChangesOfTheClocks) {
  const auto windows = rollout::Windows::parse({"Sun 02:00-05:00 Europe/Berlin"}, {}).value();
  constexpr std::int64_t kHourMs = 3'600'000;
  constexpr std::int64_t kMarch29Ms = 1'774'742'400'000;  // 2026, 00:00 UTC
  constexpr std::int64_t kOctober25Ms = 1'792'886'400'000;
  EXPECT_EQ(windows.at(kMarch29Ms).until_ms, kMarch29Ms + kHourMs);
  EXPECT_EQ(windows.at(kMarch29Ms + kHourMs).until_ms, kMarch29Ms + 3 * kHourMs);
  EXPECT_EQ(windows.at(kOctober25Ms - 1).until_ms, kOctober25Ms);
  EXPECT_EQ(windows.at(kOctober25Ms).until_ms, kOctober25Ms + 4 * kHourMs);
}

// The zones change their clocks at midnight, by half an hour, backwards in summer, and by a day.
TEST(RolloutWindows, SayHowADoubtfulTextIsRead) {
  const auto warnings = [](const std::vector<std::string>& windows,
                           const std::vector<std::string>& blackouts = {}) {
    std::string all;
    for (const std::string& warning : rollout::Windows::warnings(windows, blackouts))
      all += warning;
    return all;
  };
  EXPECT_TRUE(warnings({"9:00-5:00 UTC"}).contains("24-hour clock"));
  EXPECT_TRUE(warnings({"02:00-05:00 Etc/GMT+2"}).contains("behind UTC"));
  EXPECT_TRUE(warnings({"second last Fri 02:00-05:00 UTC"}).contains("second and last"));
  EXPECT_EQ(warnings({"Mon 02:00-05:00 Europe/Berlin", "Tue 02:00-05:00"}),
            "the window 'Tue 02:00-05:00' names no time zone, so it is read in UTC");
  EXPECT_EQ(warnings({}, {"2026-12-24", "2026-12-31 Asia/Tokyo"}),
            "the blackout '2026-12-24' names no time zone, so it is read in UTC");
  EXPECT_EQ(warnings({"Mon-Thu 02:00-05:00 Europe/Berlin", "Mon-Fri 22:00-02:00 UTC",
                      "Fri 22:00-00:00 local", "second,last Tue 00:00-24:00 UTC"},
                     {"2026-12-24"}),
            "");
}

class RolloutReportsTest : public RolloutTest {
 protected:
  void report_refusal(const std::string& id) {
    const RolloutRefusal why = ask(id).refusal;
    rollout::HostReporter(store, "r", id)
        .report({std::string(name_of(why.reason)), "not admitted: " + why.text});
  }
  std::string ago(std::chrono::milliseconds age) {
    return std::to_string(store.executor().wall_clock_ms() - age.count());
  }
  void check_in(const std::string& id, std::chrono::minutes age) {
    apply(Put{.key = keys.check_ins + id, .value = "time_ms=" + ago(age) + "\nevery_ms=3600000\n"});
  }
  // The idle hosts with their notes, and then the kinds of the problems.
  std::string shown() {
    const RolloutState state = rollout.status().value();
    std::string text;
    for (const RolloutHost& host : state.hosts) {
      if (host.state == RolloutHost::State::due) text += host.id + " (" + host.note + ")";
    }
    const auto item = summarize(RolloutRecord{state}, store.executor().wall_clock_ms());
    for (const summary::Finding& finding : item.findings) {
      if (finding.is_problem) text += " !" + finding.kind;
    }
    return text;
  }
};

TEST_F(RolloutReportsTest, AReasonGoesWithItsCause) {
  start({});
  order(Order::pause);
  report_refusal("a");
  EXPECT_EQ(shown(), "a (not admitted: paused)");
  order(Order::resume);
  EXPECT_EQ(shown(), "a ()");
  const RolloutPermit permit = ask("b").permit.value();
  report_refusal("a");
  EXPECT_EQ(shown(), "a (not admitted: the limit of 1 at once is reached)");
  rollout.finish(permit, {}).value();
  EXPECT_EQ(shown(), "a ()");
  rollout.order({.kind = Order::set, .plan = {.hosts = {{"b"}}}}).value();
  report_refusal("a");
  EXPECT_TRUE(shown().starts_with("a (not admitted: a is not in the list"));
  rollout.order({.kind = Order::set, .plan = {.hosts = {{"a"}, {"b"}}}}).value();
  EXPECT_EQ(shown(), "a ()");
}

TEST_F(RolloutReportsTest, AReasonNamesOnlyTheCanariesThatAreStillDue) {
  start({.version = "1", .canaries = {"x", "y"}});
  report_refusal("a");
  upgrade("x");
  EXPECT_EQ(shown(), "a (not admitted: canaries have to succeed first: y)");
  upgrade("y");
  EXPECT_EQ(shown(), "a ()");
}

TEST_F(RolloutReportsTest, AGroupIsNotBlamedByAHostThatMayHaveStoppedWaiting) {
  start({});
  const std::string refusal =
      "kind=group_short\ntext=until m3 is healthy\nsince_ms=" + ago(5h) + "\n";
  apply(Put{.key = keys.reports + "a", .value = refusal});
  // Release 0.5 never repeats a report, although the host may still be waiting.
  const std::string blocked =
      "a (not admitted at its last request; its log has the reason) !blocked";
  EXPECT_EQ(shown(), blocked);
  apply(Put{.key = keys.reports + "a", .value = refusal + "repeated_ms=" + ago(1h) + "\n"});
  EXPECT_EQ(shown(), blocked);
  apply(Put{.key = keys.reports + "a", .value = refusal + "repeated_ms=" + ago(3h) + "\n"});
  EXPECT_EQ(shown(), "");
}

TEST_F(RolloutReportsTest, AHostThatDiesWhileItWaitsForAWindowHasStoppedAsking) {
  start({.windows = {"03:00-04:00 local"}});
  const rollout::Waiter waiter{.id = "a", .until_ms = store.executor().wall_clock_ms() + 60'000};
  apply(Put{.key = keys.notes + "a", .value = session::encode_record(waiter)});
  check_in("a", 119min);
  EXPECT_EQ(rollout.status().value().waiting, 1);
  check_in("a", 121min);
  EXPECT_EQ(shown(), "a (it has stopped asking) !silent");
  EXPECT_EQ(rollout.status().value().waiting, 0);
  apply(Put{.key = keys.gate + "ticket", .value = session::encode_record(waiter)});
  EXPECT_EQ(shown(), "");
}

// Release 0.5 marks the permit and counts its delay, and notes nothing else.
TEST_F(RolloutTest, ADelayThatAnEarlierReleaseHasCountedIsOneFailure) {
  start({.version = "1", .failure_budget = 2});
  const RolloutPermit permit = ask("a").permit.value();
  rollout::Holder late = rollout::SavedPermit::decode(permit.saved).value().holder;
  late.overdue = true;
  apply(Put{.key = keys.holders + "a", .value = late.encode()});
  apply(Put{.key = keys.failures, .value = rollout::Failures{.count = 1}.encode(late.round)});
  rollout.finish(permit, {.kind = RolloutResult::Kind::failure}).value();
  EXPECT_EQ(rollout.status().value().failures, 1);
}

TEST_F(RolloutReportsTest, OnlyAnIdleHostThatBreaksItsPromiseHasStoppedAsking) {
  start({});
  apply(Put{.key = keys.successes + "old", .value = "kind=done\nsince_ms=" + ago(9000h) + "\n"});
  check_in("a", 119min);
  EXPECT_EQ(shown(), "");
  check_in("a", 121min);
  EXPECT_EQ(shown(), "a (it has stopped asking) !silent");
  EXPECT_EQ(summarize(RolloutRecord{rollout.status().value()}, 0).gauges.back(), 1);
  order(Order::hold, "a");
  EXPECT_EQ(shown(), "a ()");
  order(Order::unhold, "a");
  const RolloutPermit permit = ask("a").permit.value();
  EXPECT_EQ(shown(), "");
  rollout.finish(permit, {}).value();
  // A run without the promise is a sign of life too.
  rollout::HostReporter(store, "r", "a").report_success();
  EXPECT_EQ(shown(), "");
  order(Order::retire, "a");
  EXPECT_EQ(shown(), "");
  check_in("a", 121min);
  rollout.order({.kind = Order::set, .plan = {.hosts = {{"b"}}}}).value();
  EXPECT_EQ(shown(), "");
}

TEST(RolloutWindows, LocalCanStandForARecordedZone) {
  const auto tokyo = rollout::Windows::parse({"09:00-10:00 local"}, {}, "Asia/Tokyo").value();
  EXPECT_TRUE(tokyo.at(0).open);
  EXPECT_EQ(tokyo.at(0).until_ms, 3'600'000);
  const std::string own = rollout::local_zone_name();
  EXPECT_EQ(rollout::Windows::parse({"09:00-10:00 local"}, {}, own).value().text(0),
            rollout::Windows::parse({"09:00-10:00 local"}, {}).value().text(0));
}

TEST(RolloutWindows, TellExactlyWhenTheyOpenAndClose) {
  constexpr std::int64_t kStepMs = 900'000;
  struct Night {
    std::string zone;
    std::string day;
    std::int64_t midnight_s;  // of that day, in UTC
  };
  for (const Night& night : {Night{"America/Havana", "2026-03-08", 1'772'928'000},
                             Night{"America/Havana", "2026-11-01", 1'793'491'200},
                             Night{"America/Santiago", "2026-04-05", 1'775'347'200},
                             Night{"Australia/Lord_Howe", "2026-04-05", 1'775'347'200},
                             Night{"Europe/Dublin", "2026-10-25", 1'792'886'400},
                             Night{"Pacific/Apia", "2011-12-30", 1'325'203'200}}) {
    for (const std::string times : {"00:00-00:30 ", "23:15-01:45 ", "01:45-24:00 "}) {
      for (const auto& blackouts : {std::vector<std::string>{}, {night.day}}) {
        const auto windows =
            rollout::Windows::parse({times + night.zone, "01:00-01:30"}, blackouts).value();
        std::int64_t time_ms = night.midnight_s * 1000 - 192 * kStepMs;
        rollout::Windows::Span before = windows.at(time_ms);
        for (int step = 0; step < 480; ++step) {
          time_ms += kStepMs;
          const rollout::Windows::Span span = windows.at(time_ms);
          ASSERT_EQ(before.until_ms, span.open == before.open ? span.until_ms : time_ms)
              << times << night.zone << " at " << time_ms;
          ASSERT_GT(span.until_ms, time_ms);
          before = span;
        }
      }
    }
  }
}

TEST(RolloutPlanCheck, RefusesBadInput) {
  EXPECT_FALSE((RolloutPlan{.windows = {"Mon 02:00-02:00"}}.check(0)));
  EXPECT_FALSE((RolloutPlan{.windows = {"Mon 02:00-03:00 Europe/Nowhere"}}.check(0)));
  EXPECT_FALSE((RolloutPlan{.version = "1", .waves = {{5}, {2}}}.check(0)));
  EXPECT_TRUE((RolloutPlan{.windows = {"second Tue 22:00-02:00"}}.check(0)));
}

}  // namespace
}  // namespace conclave
