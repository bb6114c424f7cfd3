// Orders of events that the simulation reaches only with many seeds.
#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <variant>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/base/bytes.h"
#include "conclave/registry/entries.h"
#include "conclave/rollout/orders/orders.h"
#include "conclave/rollout/permit/acquire_machine.h"
#include "conclave/rollout/rules/needs.h"
#include "conclave/rollout/rules/obstacles.h"
#include "conclave/rollout/rules/other_plans.h"
#include "conclave/rollout/rules/service_groups.h"
#include "conclave/rollout/status/status.h"
#include "conclave/rollout/stored/change.h"

#include "planted_bugs.h"
#include "tests/support/simulated/model_store.h"

namespace conclave::rollout {
namespace {

class RareRolloutOrders : public testing::Test {
 protected:
  using Kind = RolloutOrder::Kind;
  static constexpr std::int64_t kNowMs = 1000;

  Snapshot snapshot(const std::string& id = "") {
    machine::TimerWatch timers;
    return *Snapshot::read(keys_, id, *store_.txn(Snapshot::request(keys_, id)), timers, {});
  }
  Txn made(const RolloutOrder& order) {
    return *order_txn(keys_, snapshot(order.host), order, kNowMs);
  }
  bool commit(const Txn& txn) { return store_.txn(txn)->succeeded; }
  // Answers the machine's transactions and grants until it rests.
  void serve(AcquireMachine& asker, machine::Clocks clocks) {
    asker.on_timer(clocks);
    for (auto actions = asker.take_actions(); !actions.empty(); actions = asker.take_actions()) {
      for (const AcquireMachine::Action& action : actions) {
        if (const auto* send = std::get_if<machine::SendTxn>(&action)) {
          if (before_txn_) before_txn_(send->txn);
          asker.on_txn(clocks, send->request, store_.txn(send->txn));
        } else if (const auto* grant = std::get_if<machine::SendGrant>(&action)) {
          asker.on_grant(clocks, store_.grant(grant->ttl, grant->id, clocks.now));
        } else if (const auto* revoke = std::get_if<machine::SendRevoke>(&action)) {
          asker.on_revoke(clocks, store_.revoke(revoke->id));
        }
      }
    }
  }
  // Asks once, as `--timeout 0` does, and reports `result` if the host is admitted.
  bool runs(const RolloutRequest& request, const RolloutResult& result = {}) {
    AcquireMachine asker("r", request, false, ++seed_);
    asker.start({Instant(), kNowMs});
    serve(asker, {Instant(), kNowMs});
    return finish(request.id, result);
  }
  // Returns a transaction that admits the host. It does not look for obstacles.
  Txn admission(const RolloutRequest& request) {
    const Snapshot before = snapshot(request.id);
    Change change(keys_, before, kNowMs);
    change.admit(request, "token-" + request.id);
    return change.txn();
  }
  // Returns false if the host has no permit.
  bool finish(const std::string& id, const RolloutResult& result) {
    const Snapshot at_work = snapshot(id);
    if (at_work.own() == nullptr) return false;
    Change end(keys_, at_work, kNowMs);
    end.finish(*at_work.own(), result);
    return commit(end.txn());
  }
  void announce(const std::string& service, const std::string& host) {
    EXPECT_TRUE(commit(
        {.success = {Put{registry::instance_key(service, host), "address=" + host + ":80\n"}}}));
  }
  // Writes what an admission under the standing plan for reboots writes.
  void admit_reboot(const Holder& permit) {
    EXPECT_TRUE(commit({.success = {Put{reboots_.tally, ""},
                                    Put{Keys::of(reboots_.holders, permit.id), permit.encode()}}}));
  }
  // Asks once for the host "a", and calls `meanwhile` between its survey and its admission.
  bool is_admitted_beside_reboots(const std::function<void()>& meanwhile = [] {}) {
    const RolloutRequest request{.id = "a", .drain_host = "a"};
    const TxnResult keys =
        *store_.txn({.success = {Put{reboots_.plan, StoredPlan{.round = 1}.encode()},
                                 Get{reboots_.shared, prefix_end(reboots_.shared)}}});
    GroupSurvey survey{.needs_all_guards = false};
    add_other_plan(reboots_, std::get<GetResult>(keys.results.at(1)).kvs, request, survey);
    for (const Holder& permit : survey.other_permits) {
      if (is_for_same_host(permit, request)) survey.own_runs.push_back({permit});
    }
    AcquireMachine asker("r", request, false, ++seed_, AcquireMachine::Surveys::always);
    asker.start({Instant(), kNowMs});
    serve(asker, {Instant(), kNowMs});
    asker.on_survey(survey);
    meanwhile();
    serve(asker, {Instant(std::chrono::seconds(1)), kNowMs});
    return snapshot("a").own() != nullptr;
  }
  // What `rollout wait` goes by.
  RolloutState::Outcome outcome() {
    const TxnResult all =
        *store_.txn({.success = {Get{.key = keys_.root, .range_end = prefix_end(keys_.root)}}});
    machine::TimerWatch timers;
    return state_in(keys_, *Snapshot::read(keys_, "", all, timers, {}),
                    std::get<GetResult>(all.results.at(0)).kvs, {}, kNowMs)
        .outcome;
  }
  // Runs `keeps_promise` on an empty store twice. It must be true only without the planted bug.
  template <class Case>
  void expect_broken_only_by(bool& bug, const Case& keeps_promise) {
    const sim::ModelStore empty = store_;
    EXPECT_TRUE(keeps_promise());
    store_ = empty;
    bug = true;
    EXPECT_FALSE(keeps_promise());
    bug = false;
  }

  std::uint64_t seed_ = 100;
  const Keys keys_{"r"};
  const Keys reboots_{"reboots"};
  std::function<void(const Txn&)> before_txn_;  // called for each transaction that serve() answers
  sim::ModelStore store_;
};

TEST_F(RareRolloutOrders, ASkippedCanaryThatIsRetriedGoesFirstAgain) {
  ASSERT_TRUE(commit(made({.kind = Kind::start, .plan = {.version = "1", .canaries = {"a"}}})));
  ASSERT_TRUE(commit(made({.kind = Kind::skip, .host = "a"})));
  EXPECT_TRUE(canaries_due(snapshot()).empty());
  ASSERT_TRUE(commit(made({.kind = Kind::retry, .host = "a"})));
  EXPECT_EQ(canaries_due(snapshot()), std::vector<std::string>{"a"});
}

TEST_F(RareRolloutOrders, AHostAheadOfTheCanaryDoesNotCostTheCanaryItsSoak) {
  const RolloutPlan plan{.version = "1", .canaries = {"a"}, .soak = std::chrono::hours(1)};
  ASSERT_TRUE(commit(made({.kind = Kind::start, .plan = plan})));
  for (const std::string id : {"away", "away too", "a"}) {
    EXPECT_TRUE(
        obstacles(snapshot(id), Windows::parse({}, {}).value(), "", kNowMs, id != "a").empty());
    ASSERT_TRUE(commit(admission({.id = id})));
    // Without a soak, the end of a host needs no lease for a timer.
    Snapshot at_work = snapshot(id);
    at_work.plan.value().terms.soak = {};
    Change end(keys_, at_work, kNowMs);
    end.finish(*at_work.own(), {});
    ASSERT_TRUE(commit(end.txn()));
  }
  const auto found = obstacles(snapshot("b"), Windows::parse({}, {}).value(), "", kNowMs);
  ASSERT_EQ(found.size(), 1U);
  EXPECT_EQ(found[0].reason, RolloutReason::soaking);
}

TEST_F(RareRolloutOrders, ALowerBudgetCountsAFailureThatComesMeanwhile) {
  ASSERT_TRUE(commit(made({.kind = Kind::start, .plan = {.version = "1", .failure_budget = 2}})));
  const RolloutOrder lower{.kind = Kind::set, .plan = {.version = "1", .failure_budget = 1}};
  const Txn late = made(lower);
  ASSERT_TRUE(commit(admission({.id = "a"})));
  ASSERT_TRUE(finish("a", {RolloutResult::Kind::failure}));

  EXPECT_FALSE(commit(late));
  ASSERT_TRUE(commit(made(lower)));
  EXPECT_NE(snapshot().failures.stop, "");
}

TEST_F(RareRolloutOrders, AnOverdueHostThatFailsCountsAgainOnlyIfItsDelayWasForgiven) {
  const RolloutPlan plan{.version = "1", .limit = {9}, .failure_budget = 9};
  ASSERT_TRUE(commit(made({.kind = Kind::start, .plan = plan})));
  const auto pass_deadline = [this](const std::string& id) {
    ASSERT_TRUE(commit(admission({.id = id})));
    const Snapshot before = snapshot(id);
    Change change(keys_, before, kNowMs);
    change.settle_overdue(*before.own());
    ASSERT_TRUE(commit(change.txn()));
  };
  pass_deadline("forgiven");
  ASSERT_TRUE(commit(made({.kind = Kind::forgive})));
  pass_deadline("late");
  ASSERT_TRUE(finish("late", {RolloutResult::Kind::failure}));
  EXPECT_EQ(snapshot().failures.count, 1);
  ASSERT_TRUE(finish("forgiven", {RolloutResult::Kind::failure}));
  EXPECT_EQ(snapshot().failures.count, 2);
}

TEST_F(RareRolloutOrders, AnAdmissionDoesNotPassAFailureThatComesMeanwhile) {
  expect_broken_only_by(planted::rollout::failures_not_compared, [this] {
    EXPECT_TRUE(commit(made({.kind = Kind::start, .plan = {.version = "1", .limit = {2}}})));
    EXPECT_TRUE(commit(admission({.id = "a"})));
    const Txn late = admission({.id = "b"});
    // A broken host keeps its permit, so only the failures change.
    EXPECT_TRUE(finish("a", {RolloutResult::Kind::broken}));
    return !commit(late);
  });
}

TEST_F(RareRolloutOrders, AnAdmissionFromBeforeARestoreDoesNotPassAPauseAtTheSameRevision) {
  ASSERT_TRUE(commit(made({.kind = Kind::start, .plan = {.version = "1"}})));
  const sim::ModelStore backup = store_;
  ASSERT_TRUE(commit(made({.kind = Kind::resume})));
  const Snapshot before = snapshot("a");
  const Txn late = admission({.id = "a"});
  store_ = backup;
  ASSERT_TRUE(commit(made({.kind = Kind::pause})));
  ASSERT_EQ(snapshot().plan_revision, before.plan_revision);
  EXPECT_FALSE(commit(late));
}

TEST_F(RareRolloutOrders, AWaiterLetsHostsAtWorkPutTheirPermitsBackAfterARestore) {
  using std::chrono::seconds;
  ASSERT_TRUE(commit(made({.kind = Kind::start, .plan = {.version = "1"}})));
  const sim::ModelStore backup = store_;
  ASSERT_TRUE(commit(admission({.id = "a", .machine = "a"})));
  const Instant start{};
  AcquireMachine waiter("r", {.id = "b", .machine = "b"}, true, 1);
  waiter.start({start, kNowMs});
  serve(waiter, {start, kNowMs});

  store_ = backup;
  ASSERT_TRUE(commit(made({.kind = Kind::resume})));
  serve(waiter, {start + seconds(10), kNowMs});
  serve(waiter, {start + seconds(14), kNowMs});
  EXPECT_TRUE(snapshot().holders.empty());
  serve(waiter, {start + seconds(15), kNowMs});
  EXPECT_EQ(snapshot().holders.size(), 1U);
}

TEST_F(RareRolloutOrders, AWaiterPausesAStoreWhoseRevisionWasRaisedByTheRestore) {
  ASSERT_TRUE(commit(made({.kind = Kind::start, .plan = {.version = "1"}})));
  const sim::ModelStore backup = store_;
  ASSERT_TRUE(commit(made({.kind = Kind::pause})));
  AcquireMachine waiter("r", {.id = "b"}, true, 1);
  waiter.start({Instant(), kNowMs});
  serve(waiter, {Instant(), kNowMs});

  store_ = backup;
  for (int i = 0; i < 10; ++i) ASSERT_TRUE(commit({.success = {Put{.key = "other"}}}));
  serve(waiter, {Instant(std::chrono::seconds(10)), kNowMs});
  EXPECT_TRUE(snapshot().holders.empty());
  EXPECT_NE(snapshot().restored, "");
}

TEST_F(RareRolloutOrders, AWaiterThatMissedTheOutageLetsPermitsComeBackFirst) {
  ASSERT_TRUE(commit(made({.kind = Kind::start, .plan = {.version = "1"}})));
  const sim::ModelStore backup = store_;
  // A host that is held waits without a lease.
  for (const char* id : {"a", "b"}) ASSERT_TRUE(commit(made({.kind = Kind::hold, .host = id})));
  AcquireMachine waiter("r", {.id = "b", .machine = "machine"}, true, 1);
  waiter.start({Instant(), kNowMs});
  serve(waiter, {Instant(), kNowMs});

  store_ = backup;
  ASSERT_TRUE(commit(made({.kind = Kind::resume})));
  const Instant noticed(std::chrono::hours(1));
  serve(waiter, {noticed, kNowMs});
  EXPECT_TRUE(snapshot().holders.empty());
  serve(waiter, {noticed + std::chrono::seconds(5), kNowMs});
  EXPECT_EQ(snapshot().holders.size(), 1U);
}

TEST_F(RareRolloutOrders, AHostThatWasDoneInTheBackupCountsOnceInTheFirstWave) {
  const RolloutPlan plan{.version = "1", .waves = {{1}, {100, true}}, .failure_budget = 9};
  const RolloutRequest request{.id = "a", .machine = "a"};
  ASSERT_TRUE(commit(made({.kind = Kind::start, .plan = plan})));
  ASSERT_TRUE(runs(request));
  const sim::ModelStore backup = store_;
  ASSERT_TRUE(commit(made({.kind = Kind::retry, .host = "a"})));
  ASSERT_TRUE(commit(admission(request)));
  const Snapshot at_work = snapshot("a");
  const SavedPermit permit{*at_work.own(), at_work.plan.value()};
  const auto count_after_restore = [&](const std::function<void(Change&)>& write_back) {
    store_ = backup;
    const Snapshot restored = snapshot("a");
    Change change(keys_, restored, kNowMs);
    write_back(change);
    EXPECT_TRUE(commit(change.txn()));
    return snapshot().tally.first;
  };
  EXPECT_EQ(count_after_restore([&](Change& it) { it.record_late(permit.holder, {}); }), 1);
  const RolloutResult failure{RolloutResult::Kind::failure};
  EXPECT_EQ(count_after_restore([&](Change& it) { it.record_late(permit.holder, failure); }), 0);
  EXPECT_EQ(count_after_restore([&](Change& it) { it.reinstate(permit); }), 1);

  ASSERT_TRUE(finish("a", {RolloutResult::Kind::postponed}));
  EXPECT_EQ(snapshot().tally.first, 0);
  ASSERT_TRUE(commit(made({.kind = Kind::resume})));
  ASSERT_TRUE(commit(admission(request)));
  EXPECT_TRUE(snapshot("a").own()->first_wave);
}

TEST_F(RareRolloutOrders, ALateStartDoesNotPassALaterPlanThatWasDeleted) {
  const Txn late = made({.kind = Kind::start, .plan = {.version = "1"}});
  ASSERT_TRUE(commit(made({.kind = Kind::start, .plan = {.version = "2"}})));
  ASSERT_TRUE(commit(made({.kind = Kind::erase})));
  EXPECT_FALSE(commit(late));
  ASSERT_TRUE(commit(made({.kind = Kind::start, .plan = {.version = "1"}})));
  EXPECT_GT(snapshot().round(), snapshot().deleted_round);
}

TEST_F(RareRolloutOrders, AHostThatFindsTheWindowClosedHoldsNobodyUp) {
  constexpr std::int64_t kHourMs = 3'600'000;
  ASSERT_TRUE(commit(made(
      {.kind = Kind::start, .plan = {.version = "1", .limit = {2}, .windows = {"00:00-01:00"}}})));
  AcquireMachine wrong("r", {.id = "a"}, true, 1);
  wrong.start({Instant(), 2 * kHourMs});
  serve(wrong, {Instant(), 2 * kHourMs});
  AcquireMachine right("r", {.id = "b"}, false, 2);
  right.start({Instant(), kNowMs});
  serve(right, {Instant(), kNowMs});
  EXPECT_EQ(snapshot().holders.size(), 1U);

  // Its clock is set right.
  serve(wrong, {Instant(std::chrono::seconds(5)), kNowMs + 5000});
  EXPECT_EQ(snapshot().holders.size(), 2U);
}

TEST_F(RareRolloutOrders, ARolloutDoesNotSucceedWhileAHostIsDue) {
  expect_broken_only_by(planted::rollout::due_host_ignored, [this] {
    EXPECT_TRUE(commit(made({.kind = Kind::start, .plan = {.version = "1", .fleet = 1}})));
    EXPECT_TRUE(runs({.id = "a"}, {RolloutResult::Kind::postponed}));
    EXPECT_TRUE(runs({.id = "b"}));
    const RolloutState::Outcome while_due = outcome();
    EXPECT_TRUE(runs({.id = "a"}));
    EXPECT_EQ(outcome(), RolloutState::Outcome::succeeded);
    return while_due == RolloutState::Outcome::under_way;
  });
}

TEST_F(RareRolloutOrders, ACanaryThatDoesNotWaitPassesThoseWhoWaitForIt) {
  expect_broken_only_by(planted::rollout::canary_queues_last, [this] {
    EXPECT_TRUE(commit(made({.kind = Kind::start, .plan = {.version = "1", .canaries = {"a"}}})));
    AcquireMachine waiter("r", {.id = "b", .zone = "z"}, true, 1);
    waiter.start({Instant(), kNowMs});
    serve(waiter, {Instant(), kNowMs});
    return runs({.id = "a", .zone = "z"});
  });
}

TEST_F(RareRolloutOrders, ACanaryThatTheServiceCannotSpareWaitsForTheOperator) {
  for (const std::string id : {"a", "b", "c"}) {
    const char* status = id == "c" ? "down" : "up";
    ASSERT_TRUE(
        commit({.success = {Put{.key = registry::instance_key("web", id),
                                .value = "address=" + id + ":80\nstatus=" + status + "\n"}}}));
  }
  RolloutPlan plan{.version = "1", .canaries = {"a"}};
  plan.keep_up = {{"web", 2}};
  ASSERT_TRUE(commit(made({.kind = Kind::start, .plan = plan})));
  EXPECT_FALSE(runs({.id = "a", .drain_host = "a"}));
  // A host that is down is exempt from keep_up, but it does not go before the canary.
  EXPECT_FALSE(runs({.id = "c", .drain_host = "c"}));

  plan.keep_up = {{"web", 1}};
  ASSERT_TRUE(commit(made({.kind = Kind::set, .plan = plan})));
  EXPECT_TRUE(runs({.id = "a", .drain_host = "a"}));
  EXPECT_TRUE(runs({.id = "c", .drain_host = "c"}));
}

TEST_F(RareRolloutOrders, AHostThatIsAwayGoesFirstOnlyWhileItCanBeSpared) {
  const auto report = [this](const std::string& id, const std::string& status) {
    return commit({.success = {Put{.key = registry::instance_key("web", id),
                                   .value = "address=" + id + ":80\nstatus=" + status + "\n"}}});
  };
  ASSERT_TRUE(report("away", "up") && report("b", "down"));
  RolloutPlan plan{.version = "1", .canaries = {"b", "c"}};
  plan.keep_up = {{"web", 1}};
  ASSERT_TRUE(commit(made({.kind = Kind::start, .plan = plan})));
  AcquireMachine away("r", {.id = "away", .drain_host = "away"}, true, 1,
                      AcquireMachine::Surveys::always);
  machine::Clocks clocks{Instant(), kNowMs};
  const auto let_it_wait = [&] {
    for (int second = 0; second < 15; ++second) {
      away.on_survey(
          GroupSurvey{.own_drains = {{.host = "away", .rollout = "other", .service = "api"}}});
      serve(away, clocks);
      clocks.now += std::chrono::seconds(1);
    }
  };
  away.start(clocks);
  let_it_wait();
  EXPECT_TRUE(snapshot().holders.empty());
  EXPECT_TRUE(runs({.id = "b", .drain_host = "b"}));

  // The other canary needs the host back, but the host has the only instance of web that is up.
  const Snapshot now = snapshot("c");
  const std::string need = Needs::read(keys_, now, {}).update(group_id("api")).value();
  ASSERT_TRUE(commit({.success = {Put{.key = Keys::of(keys_.needs, "c"), .value = need}}}));
  let_it_wait();
  EXPECT_TRUE(snapshot().holders.empty());
  ASSERT_TRUE(report("b", "up"));
  let_it_wait();
  EXPECT_NE(snapshot("away").own(), nullptr);
}

TEST_F(RareRolloutOrders, AnUpgradeDoesNotPassARebootThatComesMeanwhile) {
  expect_broken_only_by(planted::rollout::other_plans_not_compared, [this] {
    EXPECT_TRUE(commit(made({.kind = Kind::start, .plan = {.version = "1"}})));
    return !is_admitted_beside_reboots([this] { admit_reboot({.id = "a.lan"}); });
  });
}

TEST_F(RareRolloutOrders, AnUpgradeRepairsAFailedRebootUnlessThatIsRetried) {
  expect_broken_only_by(planted::rollout::repair_waits, [this] {
    EXPECT_TRUE(commit(made({.kind = Kind::start, .plan = {.version = "1"}})));
    const Holder failed{.id = "a", .failure = "unhealthy"};
    admit_reboot(failed);
    EXPECT_FALSE(is_admitted_beside_reboots([this] {
      commit({.success = {Put{Keys::of(reboots_.holders, "a"), Holder{}.encode()}}});
    }));
    admit_reboot(failed);
    return is_admitted_beside_reboots();
  });
}

TEST_F(RareRolloutOrders, KeepUpCountsARebootThatHasNotDrainedYet) {
  expect_broken_only_by(planted::rollout::keep_up_ignores_other_plans, [this] {
    for (const char* host : {"a", "b"}) announce("web", host);
    EXPECT_TRUE(
        commit(made({.kind = Kind::start, .plan = {.version = "1", .keep_up = {{"web", 1}}}})));
    admit_reboot({.id = "b"});
    return !is_admitted_beside_reboots();
  });
}

TEST_F(RareRolloutOrders, HostsThatKeepUpRefusesHoldNobodyUp) {
  const sim::ModelStore empty = store_;
  for (bool* bug :
       {&planted::rollout::refused_host_stays_ahead, &planted::rollout::one_lane_for_all}) {
    store_ = empty;
    expect_broken_only_by(*bug, [this] {
      const RolloutPlan plan{.version = "1", .limit = {9}, .keep_up = {{"api", 1}, {"web", 1}}};
      EXPECT_TRUE(commit(made({.kind = Kind::start, .plan = plan})));
      EXPECT_TRUE(commit(admission({.id = "slow", .drain_host = "slow"})));
      announce("api", "a");
      announce("web", "b");
      AcquireMachine first("r", {.id = "a", .zone = "z", .drain_host = "a"}, true, 1);
      AcquireMachine second("r", {.id = "b", .zone = "z", .drain_host = "b"}, true, 2);
      for (AcquireMachine* host : {&first, &second}) {
        host->start({Instant(), kNowMs});
        serve(*host, {Instant(), kNowMs});
      }
      announce("web", "c");
      const bool newcomer_runs = runs({.id = "c", .zone = "z", .drain_host = "c"});
      serve(second, {Instant(std::chrono::seconds(10)), kNowMs});
      return newcomer_runs && snapshot("b").own() != nullptr;
    });
  }
}

TEST_F(RareRolloutOrders, ARetryPassesAnExemptHostThatWaitsForTheNextWave) {
  expect_broken_only_by(planted::rollout::retry_behind_next_wave, [this] {
    for (const char* host : {"a", "b"}) announce("web", host);
    const RolloutPlan plan{.version = "1", .waves = {{1}, {2}}, .keep_up = {{"web", 1}}};
    EXPECT_TRUE(commit(made({.kind = Kind::start, .plan = plan})));
    for (const char* host : {"a", "b"}) EXPECT_TRUE(runs({.id = host, .drain_host = host}));
    EXPECT_TRUE(commit(made({.kind = Kind::retry, .host = "b"})));
    AcquireMachine exempt("r", {.id = "c", .drain_host = "c"}, true, 1);
    exempt.start({Instant(), kNowMs});
    serve(exempt, {Instant(), kNowMs});
    return runs({.id = "b", .drain_host = "b"});
  });
}

TEST_F(RareRolloutOrders, AnInstanceThatDiesJustBeforeAnAdmissionCounts) {
  before_txn_ = [this](const Txn& txn) {
    const sim::ModelStore before = store_;
    const bool admits = commit(txn) && snapshot("a").own() != nullptr;
    store_ = before;
    if (admits) commit({.success = {Delete{.key = registry::instance_key("web", "b")}}});
  };
  expect_broken_only_by(planted::rollout::instances_not_compared, [this] {
    for (const std::string id : {"a", "b"}) {
      EXPECT_TRUE(commit({.success = {Put{.key = registry::instance_key("web", id),
                                          .value = "address=" + id + ":80\nstatus=up\n"}}}));
    }
    RolloutPlan plan{.version = "1"};
    plan.keep_up = {{"web", 1}};
    EXPECT_TRUE(commit(made({.kind = Kind::start, .plan = plan})));
    return !runs({.id = "a", .drain_host = "a"});
  });
}

TEST_F(RareRolloutOrders, ANewMachineIsDueButANewStateDirectoryIsNot) {
  expect_broken_only_by(planted::rollout::new_machine_stays_done, [this] {
    EXPECT_TRUE(commit(made({.kind = Kind::start, .plan = {.version = "1"}})));
    EXPECT_TRUE(runs({.id = "a", .machine = "a-11111111-000000000000000a"}));
    EXPECT_FALSE(runs({.id = "a", .machine = "a-11111111-000000000000000b"}));
    return runs({.id = "a", .machine = "a-22222222-000000000000000c"});
  });
}

TEST_F(RareRolloutOrders, AMachineStaysDoneIfAnotherOneWithItsIdIsReleasedAtTheDeadline) {
  const RolloutRequest first{.id = "a", .machine = "a-11111111-000000000000000a"};
  RolloutPlan plan{.version = "1", .failure_budget = 9};
  ASSERT_TRUE(commit(made({.kind = Kind::start, .plan = plan})));
  ASSERT_TRUE(runs(first));
  ASSERT_TRUE(commit(admission({.id = "a", .machine = "a-22222222-000000000000000b"})));
  plan.deadline = std::chrono::minutes(1);
  plan.release_overdue = true;
  ASSERT_TRUE(commit(made({.kind = Kind::set, .plan = plan})));
  // Another host counts the failure, and then releases the permit.
  for (int step = 0; step < 2; ++step) {
    const Snapshot before = snapshot("b");
    Change change(keys_, before, kNowMs);
    change.settle_overdue(before.holders.at(0));
    ASSERT_TRUE(commit(change.txn()));
  }
  ASSERT_TRUE(snapshot().holders.empty());
  EXPECT_EQ(final_refusal(keys_, snapshot("a"), first).value().reason, RolloutReason::done);
}

}  // namespace
}  // namespace conclave::rollout
