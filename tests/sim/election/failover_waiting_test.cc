// Directed cases about what an election waits for, and what it does not.

#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "planted_bugs.h"
#include "tests/sim/election/failover_simulation.h"
#include "tests/sim/recipes/seeds.h"

namespace conclave::sim {
namespace {

// The replica that is ahead is busy when the leader ends, and recovers after `busy_for`.
SimReport fail_over_to_busy_replica(std::uint64_t seed, bool reading_fails, Duration busy_for) {
  constexpr Duration kTtl = 10s;
  FailoverSimulation simulation(seed, false);
  simulation.set_ttl(kTtl);
  simulation.start_calm(1000, 2 * kTtl);
  Replica& ahead = simulation.replica_at(1);
  Replica& behind = simulation.replica_at(2);
  behind.source = nullptr;
  ahead.healthy = false;
  ahead.reading_fails = reading_fails;
  simulation.advance(4s);
  simulation.world.after(busy_for, [&ahead] {
    ahead.healthy = true;
    ahead.reading_fails = false;
  });
  const Duration took = simulation.fail_over(2 * kTtl);
  if (busy_for < kTtl && simulation.leader() != &ahead) simulation.fail("it is passed over");
  if (took > std::min(busy_for + 3s, kTtl + 1s)) simulation.fail("the wait is too long");
  return simulation.report;
}

TEST(FailoverSimulation, WaitsForABusyReplicaThatMayHaveTheLastWrites) {
  expect_rule_holds([](std::uint64_t seed) { return fail_over_to_busy_replica(seed, false, 4s); },
                    {{PLANTED_BUG(failover, passes_over_unhealthy), "passed over"}});
  expect_rule_holds([](std::uint64_t seed) { return fail_over_to_busy_replica(seed, true, 4s); },
                    {{PLANTED_BUG(failover, passes_over_unread), "passed over"}});
}

TEST(FailoverSimulation, WaitsForABusyReplicaOneTtlAtMost) {
  for (const bool reading_fails : {false, true}) {
    expect_rule_holds(
        [=](std::uint64_t seed) { return fail_over_to_busy_replica(seed, reading_fails, 1h); }, {});
  }
}

TEST(FailoverSimulation, AReplicaWithoutAPositionLeavesOneTtlForABetterOne) {
  for (const bool recovers : {true, false}) {
    const SeedRun run = [recovers](std::uint64_t seed) {
      FailoverSimulation simulation(seed, false);
      simulation.set_ttl(10s);
      simulation.start_calm(std::nullopt, 20s);
      Replica& frozen = simulation.replica_at(1);
      Replica& better = simulation.replica_at(2);
      frozen.source = nullptr;
      frozen.reading_fails = true;
      better.healthy = false;
      simulation.advance(15s);
      simulation.world.after(3s, [&better, recovers] { better.healthy = recovers; });
      simulation.fail_over(11s);
      if (simulation.leader() != (recovers ? &better : &frozen)) simulation.fail("a wrong leader");
      return simulation.report;
    };
    std::vector<PlantedBug> bugs;
    if (recovers) bugs.push_back({PLANTED_BUG(failover, unread_leads_at_once), "wrong leader"});
    expect_rule_holds(run, bugs);
  }
}

// A stale replica freezes, and the other two machines lose power. Its reading fails `noticed_after`
// the end of the term. It thaws late in the next TTL, and the others are back a little later.
SimReport thaw_stale_replica(std::uint64_t seed, Duration noticed_after, bool fails_check) {
  FailoverSimulation simulation(seed, false);
  simulation.set_ttl(10s);
  simulation.start_calm(std::nullopt, 20s);
  simulation.leader()->has_fixed_position = true;
  simulation.advance(3s);
  Replica& frozen = simulation.replica_at(1);
  frozen.source = nullptr;
  frozen.read_time = noticed_after == 0s ? 0s : 1h;
  frozen.reading_fails = noticed_after == 0s;
  simulation.advance(3s);
  const std::string key = simulation.leader()->promoted_on;
  for (Replica& replica : simulation.replicas()) {
    if (&replica == &frozen) continue;
    FailoverSimulation::power_off(replica);
    // The store never hears of these writes, so the frozen replica is not known to be behind.
    replica.position += 30;
  }
  frozen.read_time = noticed_after;
  frozen.reading_fails = true;
  while (simulation.snapshot().is_head(key) && !simulation.failed()) simulation.advance(100ms);
  simulation.advance(3s);
  frozen.healthy = !fails_check;
  simulation.advance(6s);
  frozen.healthy = true;
  frozen.reading_fails = false;
  frozen.read_time = 0s;
  simulation.advance(6s);
  for (Replica& replica : simulation.replicas()) FailoverSimulation::power_on(replica);
  if (simulation.await_leader(1min) > 4s) simulation.fail("the election waits");
  if (simulation.leader() == &frozen) simulation.fail("the stale replica leads");
  return simulation.report;
}

TEST(FailoverSimulation, AReplicaThatThawsLeavesOneTtlForABetterOne) {
  for (const bool fails_check : {true, false}) {
    expect_rule_holds([=](std::uint64_t seed) { return thaw_stale_replica(seed, 0s, fails_check); },
                      {{PLANTED_BUG(failover, thawed_leads_at_once), "stale replica"}});
  }
}

TEST(FailoverSimulation, AReplicaThatHasJustFrozenIsNotPromoted) {
  expect_rule_holds([](std::uint64_t seed) { return thaw_stale_replica(seed, 2s, true); },
                    {{PLANTED_BUG(failover, promotes_frozen), "stale replica"}});
}

// A stale replica is unhealthy, or hangs without ever failing a check. The other two machines lose
// power. The replica recovers before or at the end of the term, and the others are back 4 s after
// that end.
SimReport recover_stale_replica(std::uint64_t seed, bool hangs, bool is_early, bool others_return) {
  FailoverSimulation simulation(seed, false);
  simulation.set_ttl(10s);
  simulation.start_calm(std::nullopt, 20s);
  Replica& stale = simulation.replica_at(1);
  stale.source = nullptr;
  stale.follow_time = 1h;
  stale.healthy = hangs;
  simulation.advance(5s);
  for (Replica& replica : simulation.replicas()) {
    if (&replica != &stale) FailoverSimulation::power_off(replica);
  }
  if (hangs) stale.read_time = 1h;
  const std::string key = simulation.snapshot().queue.front().kv.key;
  const auto await_end_of_term = [&] {
    while (simulation.snapshot().is_head(key) && !simulation.failed()) simulation.advance(100ms);
  };
  is_early ? simulation.advance(6s) : await_end_of_term();
  stale.healthy = true;
  stale.read_time = 0s;
  if (hangs) stale.process->read_position();
  await_end_of_term();
  simulation.advance(4s);
  for (Replica& replica : simulation.replicas()) {
    if (others_return) FailoverSimulation::power_on(replica);
  }
  if (simulation.await_leader(1min) > 9s) simulation.fail("the election waits");
  if (others_return && simulation.leader() == &stale) simulation.fail("the stale replica leads");
  return simulation.report;
}

TEST(FailoverSimulation, AReplicaThatIsBehindAndHasJustRecoveredLeavesOneTtlForABetterOne) {
  for (const bool hangs : {false, true}) {
    for (const bool is_early : {false, true}) {
      expect_rule_holds(
          [=](std::uint64_t seed) { return recover_stale_replica(seed, hangs, is_early, true); },
          {{PLANTED_BUG(failover, recovered_leads_at_once), "stale replica"}});
    }
    expect_rule_holds(
        [=](std::uint64_t seed) { return recover_stale_replica(seed, hangs, false, false); }, {});
  }
}

TEST(FailoverSimulation, ASilentReplicaWaitsForOthersThatAreJustStarting) {
  const SeedRun run = [](std::uint64_t seed) {
    FailoverSimulation simulation(seed, false);
    simulation.set_ttl(10s);
    simulation.start_calm(std::nullopt, 20s);
    Replica& silent = simulation.replica_at(1);
    silent.source = nullptr;
    silent.reading_fails = true;
    simulation.advance(3s);
    const std::string key = simulation.leader()->promoted_on;
    for (Replica& replica : simulation.replicas()) {
      if (&replica != &silent) FailoverSimulation::power_off(replica);
    }
    while (simulation.snapshot().is_head(key) && !simulation.failed()) simulation.advance(100ms);
    simulation.advance(9s);
    for (Replica& replica : simulation.replicas()) {
      if (&replica != &silent) replica.down_until = simulation.world.now() + 4s;
      FailoverSimulation::power_on(replica);
    }
    if (simulation.await_leader(1min) > 8s) simulation.fail("the election waits");
    if (simulation.leader() == &silent) simulation.fail("the stale replica leads");
    return simulation.report;
  };
  expect_rule_holds(run, {{PLANTED_BUG(failover, silent_overtakes_starting), "stale replica"}});
}

TEST(FailoverSimulation, AReadingThatHangsDoesNotHoldUpTheOthersForEver) {
  const SeedRun run = [](std::uint64_t seed) {
    FailoverSimulation simulation(seed, false);
    simulation.set_ttl(10s);
    simulation.start_calm(1000, 20s);
    Replica& other = simulation.replica_at(2);
    simulation.replica_at(1).read_time = 1h;
    simulation.fail_over(22s);
    if (simulation.leader() != &other) simulation.fail("nobody leads");
    return simulation.report;
  };
  expect_rule_holds(run, {{PLANTED_BUG(failover, hung_reading_keeps_turn), "nobody leads"}});
}

TEST(FailoverSimulation, ALeaderThatRestartedEmptyInAPauseDoesNotLeadWithoutAMaximumLag) {
  for (const bool restarts_candidate : {false, true}) {
    const SeedRun run = [restarts_candidate](std::uint64_t seed) {
      FailoverSimulation simulation(seed, false);
      simulation.start_calm(std::nullopt);
      simulation.stop_checking();
      simulation.set_paused(true);
      Replica& former = *simulation.leader();
      if (restarts_candidate) former.process->quit();
      simulation.advance(1s);
      FailoverSimulation::erase_data(former);
      former.starts_at = {};
      simulation.advance(restarts_candidate ? 2s : 0s);
      EXPECT_EQ(simulation.try_resume(false), "");
      if (simulation.leader() == &former) simulation.fail("the empty server leads");
      EXPECT_NE(simulation.leader(), nullptr);
      return simulation.report;
    };
    expect_rule_holds(run, {{PLANTED_BUG(failover, resumes_emptied_leader), "empty server"}});
  }
}

// Each of the three servers in turn is the only one that has kept its data, and is still starting.
TEST(FailoverSimulation, APauseDoesNotEndWhileOnlyEmptyServersCouldLead) {
  for (const election::Rank max_lag : {election::Rank(), election::Rank(1000)}) {
    const SeedRun run = [max_lag](std::uint64_t seed) {
      FailoverSimulation simulation(seed, false);
      simulation.start_calm(max_lag);
      simulation.stop_checking();
      simulation.set_paused(true);
      Replica& keeper = simulation.replica_at(seed % 3);
      keeper.healthy = keeper.takes_writes = false;
      keeper.source = nullptr;
      for (Replica& replica : simulation.replicas()) {
        if (&replica != &keeper) FailoverSimulation::erase_data(replica);
      }
      simulation.advance(4s);
      if (simulation.try_resume(false).find("has lost data") == std::string::npos) {
        simulation.fail("the pause ends");
        return simulation.report;
      }
      keeper.healthy = true;
      simulation.advance(3s);
      EXPECT_EQ(simulation.try_resume(false), "");
      EXPECT_EQ(simulation.leader(), &keeper);
      return simulation.report;
    };
    expect_rule_holds(run, {{PLANTED_BUG(failover, resumes_without_data), "the pause ends"}});
  }
}

TEST(FailoverSimulation, AFixedNumberDoesNotDisplaceTheLeaderAfterAPause) {
  FailoverSimulation simulation(1, false);
  for (Replica& replica : simulation.replicas()) replica.has_fixed_position = true;
  simulation.start_calm(std::nullopt);
  const Replica* leader = simulation.leader();
  simulation.replica_at(1).position = 50;
  simulation.advance(2s);
  simulation.set_paused(true);
  EXPECT_EQ(simulation.try_resume(false), "");
  EXPECT_EQ(simulation.leader(), leader);
}

TEST(FailoverSimulation, ALeaderThatCountsAnewAfterAPauseHasASuccessor) {
  const SeedRun run = [](std::uint64_t seed) {
    FailoverSimulation simulation(seed, false);
    simulation.start_calm(15, 30s);
    simulation.stop_checking();
    simulation.leader()->counts_anew = true;
    simulation.set_paused(true);
    simulation.set_paused(false, 4s);
    if (simulation.fail_over(5s) > 2s) simulation.fail("nobody leads");
    return simulation.report;
  };
  expect_rule_holds(run, {{PLANTED_BUG(failover, keeps_position_over_promotion), "nobody leads"}});
}

TEST(FailoverSimulation, SomebodyLeadsAsSoonAsTheClusterIsBack) {
  for (const election::Rank max_lag : {election::Rank(), election::Rank(1000)}) {
    const SeedRun run = [max_lag](std::uint64_t seed) {
      FailoverSimulation simulation(seed, false);
      simulation.set_ttl(30s);
      // As in a container, which cannot tell whether another process has ended.
      for (Replica& replica : simulation.replicas()) replica.config.is_gone = nullptr;
      simulation.start_calm(max_lag, 35s);
      restart_store(simulation.server, 45s);
      simulation.advance(45s);
      EXPECT_EQ(simulation.leader(), nullptr);
      if (simulation.await_leader(1min) > 4s) simulation.fail("the election waits");
      return simulation.report;
    };
    expect_rule_holds(run, {{PLANTED_BUG(failover, waits_for_own_lease), "waits"},
                            {PLANTED_BUG(failover, waits_although_all_report), "waits"}});
  }
}

TEST(FailoverSimulation, SomebodyLeadsAsSoonAsAllAreBackFromAColdStart) {
  for (const std::int64_t copies : {0, 2}) {
    const SeedRun run = [copies](std::uint64_t seed) {
      FailoverSimulation simulation(seed, false);
      simulation.set_ttl(30s);
      if (copies != 0) simulation.use_copies(copies);
      simulation.start_calm(1000, 35s);
      for (Replica& replica : simulation.replicas()) FailoverSimulation::power_off(replica);
      for (Replica& replica : simulation.replicas()) {
        simulation.advance(500ms);
        FailoverSimulation::power_on(replica);
      }
      if (simulation.await_leader(1min) > 3s) simulation.fail("the election waits");
      return simulation.report;
    };
    expect_rule_holds(run, {{PLANTED_BUG(failover, waits_for_predecessors_lease), "waits"}});
  }
}

TEST(FailoverSimulation, ANewProcessEndsItsPredecessorsTermOnlyAfterTheDemotion) {
  const SeedRun run = [](std::uint64_t seed) {
    FailoverSimulation simulation(seed, false);
    simulation.set_ttl(30s);
    simulation.start_calm(std::nullopt, 35s);
    Replica& former = *simulation.leader();
    const std::string key = former.promoted_on;
    former.demote_time = 5s;
    former.process->kill();
    former.starts_at = {};
    simulation.advance(4s);
    if (!simulation.snapshot().is_head(key)) simulation.fail("the term ends before the demotion");
    simulation.advance(3s);
    EXPECT_FALSE(simulation.snapshot().is_head(key));
    return simulation.report;
  };
  expect_rule_holds(run, {{PLANTED_BUG(failover, revokes_predecessor_undemoted), "before the"}});
}

}  // namespace
}  // namespace conclave::sim
