#include <iostream>
#include <list>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/semaphore/permit_machine.h"

#include "planted_bugs.h"
#include "tests/sim/recipes/seeds.h"
#include "tests/sim/recipes/semaphore_process.h"
#include "tests/sim/recipes/store_trace.h"

namespace conclave::sim {
namespace {

using namespace std::chrono_literals;

// Processes share one semaphore, while an operator changes its limit, and everything fails that
// can. Afterwards nothing may be left, and everybody must get in.
class SemaphoreSimulation final : public Simulation {
 public:
  SemaphoreSimulation(std::uint64_t seed, SemaphoreHabits habits)
      : Simulation(seed),
        checker_(
            "s", [this] { return world.now(); }, [this](const std::string& what) { fail(what); }),
        setting_{server, checker_, ending, habits} {
    server.on_change = [this](const std::vector<Event>& events) {
      if (is_replay()) print_events(world, events);
      checker_.changed(events);
    };
    weather_ = draw_weather(world);
    set_limit(draw_limit());
    const std::uint64_t count = (is_crowded() ? 4 : 2) + below(3);
    for (std::uint64_t i = 1; i <= count; ++i) add_process("host-" + std::to_string(i));
  }

  SimReport run() {
    repeat(100ms, is_crowded() ? 1500ms : 2500ms, [this] { fault(); });
    advance(is_crowded() ? 12s : 40s);
    heal();
    advance(40s);
    check_nothing_left();
    check_progress();
    const SemaphoreTally& tally = checker_.tally;
    report.counts = {{"granted", tally.granted},
                     {"ended", tally.ended},
                     {"too heavy", tally.too_heavy},
                     {"failures", tally.failures},
                     {"freezes", tally.freezes},
                     {"new limits", tally.new_limits},
                     {"taken up", tally.taken_up},
                     {"sessions lost", tally.sessions_lost},
                     {"refused", tally.refused},
                     {"batches", tally.batches},
                     {"passes", tally.passes},
                     {"zone batches", tally.zone_batches},
                     {"confirmations", tally.confirmations}};
    return report;
  }

 private:
  bool is_crowded() const { return setting_.habits.mostly_plain; }

  void add_process(const std::string& host) {
    const Duration error = world.chance(1, 2) ? world.between(0min, 100min) - 50min : 0min;
    processes_.push_back(std::make_unique<SemaphoreProcess>(setting_, weather_, host));
    processes_.back()->executor().set_wall_clock_error(
        checker_.clock_errors.emplace(host, error).first->second);
    processes_.back()->start();
  }

  void check() override { checker_.check_held(); }

  void fault() {
    SemaphoreProcess& process = *any_of(processes_);
    switch (below(9)) {
      case 0:
      case 1:
      case 2:
        return process.strike();
      case 3:
        return server.go_away(world.between(50ms, 4s));
      case 4:
        return compact();
      case 5:
      case 6:
        ++checker_.tally.new_limits;
        return set_limit(draw_limit());
      case 7:
        return take_a_permit();
      default:
        if (process.executor().crashed()) return;
        process.executor().crash();
        return add_process(process.host());
    }
  }

  semaphore::StoredLimit draw_limit() {
    semaphore::StoredLimit stored;
    stored.limit.total.value = 1 + static_cast<std::int64_t>(below(4));
    if (world.chance(1, 2)) stored.limit.zone = Share{1 + world.chance(1, 2)};
    if (world.chance(2, 3)) stored.limit.failure_budget = 4;
    if (is_crowded()) {
      stored.limit.total.value += 2;
      if (setting_.habits.with_zones_and_ids && stored.limit.zone) ++stored.limit.zone->value;
      if (world.chance(5, 6)) stored.limit.failure_budget = 0;
    }
    stored.frozen = world.chance(1, 8);
    return stored;
  }

  void set_limit(const semaphore::StoredLimit& limit) {
    apply(Put{.key = checker_.keys().limit, .value = limit.encode()});
  }

  void take_a_permit() {
    if (checker_.holders().empty()) return;
    take(semaphore::Holder(any_of(checker_.holders()).second));
  }

  void heal() {
    ending = true;
    setting_.runs_succeed = true;
    set_limit({.limit = {.total = {3}}});
    for (const auto& process : processes_) process->heal();
    release_abandoned({});
  }

  // An operator releases abandoned durable permits: their processes have crashed, or got no
  // response to the release, and do not come back.
  void release_abandoned(const std::set<std::int64_t>& before) {
    std::set<std::int64_t> durable;
    std::vector<semaphore::Holder> abandoned;
    for (const auto& [key, holder] : checker_.holders()) {
      if (!holder.durable) continue;
      durable.insert(holder.create_revision);
      if (before.contains(holder.create_revision)) abandoned.push_back(holder);
    }
    for (const semaphore::Holder& holder : abandoned) take(holder);
    world.after(10s, [this, durable] {
      if (ending) release_abandoned(durable);
    });
  }

  void take(const semaphore::Holder& holder) {
    checker_.no_longer_held(holder.key, holder.create_revision);
    apply(Delete{.key = holder.key});
  }

  // Only the limit and the records of unfinished runs may remain in the store.
  void check_nothing_left() {
    if (failed()) return;
    const semaphore::Keys& keys = checker_.keys();
    for (const auto& [key, kv] : server.store().keys()) {
      if (key == keys.limit || key.starts_with(keys.runs)) continue;
      fail(key + " was left behind");
    }
    for (const auto& process : processes_) {
      if (!process->idle()) fail("somebody still waits, and nobody holds");
    }
    // The last permit may have ended just now, and a session keeps its watches for a while.
    advance(15s);
    for (const auto& process : processes_) process->check_at_rest(*this);
  }

  void check_progress() {
    if (failed()) return;
    set_limit({.limit = {.total = {3}, .failure_budget = 1000}});
    ending = false;
    weather_ = {};
    setting_.habits = {};
    const int before = checker_.tally.granted;
    add_process("host-9");
    advance(20s);
    if (failed()) return;
    if (checker_.tally.granted == before) return fail("nobody gets in any more");
    for (const std::string& run : checker_.uncounted()) {
      fail("the failure of " + run + " was never counted");
    }
  }

  SemaphoreChecker checker_;
  SemaphoreSetting setting_;
  Weather weather_;
  std::vector<std::unique_ptr<SemaphoreProcess>> processes_;
};

SimReport run_semaphore(std::uint64_t seed) {
  return SemaphoreSimulation(seed, {.fewest_cached_holders = seed % 2 == 0 ? 1 : 48}).run();
}

SemaphoreHabits crowd_habits(std::uint64_t seed) {
  return {.longest_pause = 40ms,
          .longest_work = 40ms,
          .longest_patience = 150ms,
          .mostly_plain = true,
          .fewest_cached_holders = seed % 2 == 0 ? 1 : 48};
}

SimReport run_crowd(std::uint64_t seed) {
  return SemaphoreSimulation(seed, crowd_habits(seed)).run();
}

SimReport run_mixed_crowd(std::uint64_t seed) {
  SemaphoreHabits habits = crowd_habits(seed);
  habits.with_zones_and_ids = true;
  return SemaphoreSimulation(seed, habits).run();
}

// Processes that take permits again and again, while nothing fails.
class CalmCrowd final : public Simulation {
 public:
  CalmCrowd(std::uint64_t seed, SemaphoreHabits habits, int processes, std::int64_t limit)
      : Simulation(seed),
        checker(
            "s", [this] { return world.now(); }, [this](const std::string& what) { fail(what); }),
        setting_{server, checker, ending, habits, /*runs_succeed=*/true} {
    server.on_change = [this](const std::vector<Event>& events) { checker.changed(events); };
    const semaphore::StoredLimit stored{.limit = {.total = {limit}}};
    apply(Put{.key = checker.keys().limit, .value = stored.encode()});
    for (int i = 1; i <= processes; ++i) {
      processes_.emplace_back(setting_, Weather{.usual_max = 1ms}, "host-" + std::to_string(i));
      processes_.back().start();
    }
  }

  SemaphoreChecker checker;

 private:
  SemaphoreSetting setting_;
  std::list<SemaphoreProcess> processes_;
};

// The timers that repair a missed wake-up take 25 ms or more, so this run would notice one.
SimReport run_calm_crowd(std::uint64_t seed) {
  CalmCrowd crowd(seed, crowd_habits(seed), 8, 2 + static_cast<std::int64_t>(seed % 7));
  crowd.advance(2s);
  const SemaphoreTally& tally = crowd.checker.tally;
  if (tally.longest_stall > 20ms) crowd.fail("the first waiter slept although it had room");
  if (tally.longest_wake_up > 20ms) crowd.fail("a waiter slept although it was admitted");
  crowd.report.counts = {{"batches", tally.batches}, {"ended", tally.ended}};
  return crowd.report;
}

// Waiters of a dead machine stay in the queue for the whole run, and need up to half of the limit.
SimReport run_behind_the_dead(std::uint64_t seed) {
  SemaphoreHabits habits = crowd_habits(seed);
  habits.longest_work = seed % 3 == 0 ? 2s : 40ms;
  CalmCrowd crowd(seed, habits, 6, 8);
  crowd.advance(200ms);
  const semaphore::Keys& keys = crowd.checker.keys();
  for (std::uint64_t nonce = 1; nonce <= 1 + seed / 2 % 2; ++nonce) {
    const Put dead{.key = keys.gate + semaphore::ticket(crowd.server.store().revision(), nonce),
                   .value = "weight=2\n"};
    crowd.apply(dead);
  }
  SemaphoreTally& tally = crowd.checker.tally;
  for (int round = 0; round < 3; ++round) {
    tally = {};
    crowd.advance(20s);
    if (tally.passes == 0) crowd.fail("nobody passes the dead waiters");
  }
  crowd.report.counts = {{"passes", tally.passes}};
  return crowd.report;
}

TEST(SemaphoreCrowdSimulation, PassesDeadWaitersAndLeavesTheirRoom) {
  expect_no_violation(24, run_behind_the_dead, {"passes"});
  expect_bugs_found(24, run_behind_the_dead,
                    {{PLANTED_BUG(semaphore, pass_without_room), "left no room"}});
}

TEST(SemaphoreCrowdSimulation, HoldsUnderFaults) {
  expect_no_violation(100, run_crowd, {"batches", "ended", "refused", "sessions lost", "passes"});
}

TEST(SemaphoreCrowdSimulation, HoldsWithZonesAndIds) {
  expect_no_violation(60, run_mixed_crowd,
                      {"zone batches", "confirmations", "taken up", "ended", "sessions lost"});
}

TEST(SemaphoreZonesAndIdsSimulation, FindsEachPlantedBug) {
  expect_bugs_found(300, run_mixed_crowd,
                    {{PLANTED_BUG(semaphore, batch_overfills_a_zone), "its zone has"},
                     {PLANTED_BUG(semaphore, batch_forgets_other_zones), "its zone has"},
                     {PLANTED_BUG(semaphore, batch_passes_in_a_zone), "in its zone"},
                     {PLANTED_BUG(semaphore, batch_shares_an_id), "has the id of"},
                     {PLANTED_BUG(semaphore, hold_unconfirmed), "is not confirmed"},
                     {PLANTED_BUG(semaphore, confirm_blindly)}});
}

TEST(SemaphoreWakeUps, NobodyOversleepsInACrowd) {
  expect_no_violation(14, run_calm_crowd, {"batches", "ended"});
}

TEST(SemaphoreCrowdSimulation, FindsEachPlantedBug) {
  expect_bugs_found(1000, run_crowd,
                    {{PLANTED_BUG(semaphore, batch_passes_waiters), "has overtaken"},
                     {PLANTED_BUG(semaphore, batch_ignores_weights), "hold of"},
                     {PLANTED_BUG(semaphore, batch_shares_a_slot), "has the slot of"},
                     {PLANTED_BUG(semaphore, batch_admits_the_departed)},
                     {PLANTED_BUG(semaphore, overlook_admission_by_another), "was left behind"},
                     {PLANTED_BUG(semaphore, overlook_admission_of_late_entry), "was left behind"},
                     {PLANTED_BUG(semaphore, trust_stale_holders)}});
}

// A turn needs two writes of its own, to join and to release, and a read for its ticket. A batch
// shares the rest.
TEST(SemaphoreCost, ATurnAmong64ContendersFor32Permits) {
  for (const int processes : {1, 16}) {
    CalmCrowd crowd(1,
                    {.longest_pause = 20us,
                     .longest_work = 20us,
                     .only_plain = true,
                     .workers = static_cast<std::uint64_t>(64 / processes),
                     .fewest_cached_holders = 48},
                    processes, 32);
    crowd.advance(100ms);
    crowd.server.traffic = {};
    crowd.checker.tally = {};
    crowd.advance(150ms);
    EXPECT_EQ(crowd.report.violations, std::vector<std::string>());
    const ModelTraffic& all = crowd.server.traffic;
    const double turns = crowd.checker.tally.granted;
    std::cout << processes << ": writes " << all.writes / turns << ", reads " << all.reads / turns
              << ", notices " << all.notices / turns << ", watches " << all.watches / turns << "\n";
    EXPECT_GT(turns, 500);
    EXPECT_LT(all.writes / turns, 2.3);
    EXPECT_LT(all.reads / turns, 1.3);
    EXPECT_LT(all.notices / turns, 2);
    EXPECT_LT(all.watches / turns, 0.05);
  }
}

TEST(SemaphoreSimulation, HoldsUnderFaults) {
  expect_no_violation(250, run_semaphore,
                      {"granted", "ended", "too heavy", "failures", "freezes", "new limits",
                       "taken up", "sessions lost", "refused"});
}

TEST(SemaphoreSimulation, FindsEachPlantedBug) {
  expect_bugs_found(
      600, run_semaphore,
      {{PLANTED_BUG(semaphore, overlook_newer_holders)},
       {PLANTED_BUG(semaphore, overlook_new_limit)},
       {PLANTED_BUG(semaphore, sleep_through_new_limit)},
       {PLANTED_BUG(semaphore, forget_own_permit)},
       {PLANTED_BUG(semaphore, enter_beside_own_permit)},
       {PLANTED_BUG(semaphore, zone_checked_once)},
       {PLANTED_BUG(semaphore, overtake_at_gate)},
       {PLANTED_BUG(semaphore, refuse_behind_waiters), "there was room"},
       {PLANTED_BUG(semaphore, leave_keys)},
       {PLANTED_BUG(semaphore, forget_late_requests)},
       {PLANTED_BUG(semaphore, forget_the_dead)},
       {PLANTED_BUG(semaphore, deadline_by_wall_clock), "counts as failed and holds"}});
}

class TwoPermits final : public RecipeProcess {
 public:
  using RecipeProcess::RecipeProcess;

  // Whether a waiter gets in after the death of a holder has spent the failure budget.
  bool is_admitted_after_a_death(ModelServer& server) {
    has_session();
    pass_time();
    const auto holder = ask();
    const auto waiter = ask();
    EXPECT_TRUE(holder->valid());
    EXPECT_TRUE(server.store().txn({.success = {Delete{.key = holder->key()}}}));
    pass_time();
    return waiter->valid();
  }

 private:
  void pass_time() {
    const Instant end = world_.now() + std::chrono::milliseconds(200);
    while (world_.step(end)) {
    }
  }
  std::shared_ptr<session::Claim> ask() {
    const SemaphoreLimit limit{.total = {1}, .failure_budget = 1};
    auto permit = semaphore::make_permit(session_, {.demand = {.name = "s", .limit = limit}});
    permit->start([](const Result<void>&) {}, nullptr);
    pass_time();
    return permit;
  }
};

TEST(SemaphoreBugs, AdmitBeforeCounting) {
  for (const bool planted : {true, false}) {
    planted::semaphore::admit_before_counting = planted;
    World world(1);
    ModelServer server(world);
    int sessions_lost = 0;
    TwoPermits process(server, {}, /*calm=*/true, sessions_lost);
    EXPECT_EQ(process.is_admitted_after_a_death(server), planted);
  }
}

}  // namespace
}  // namespace conclave::sim
