// --copies: no acknowledged write is lost.

#include <algorithm>
#include <cstdint>

#include <gtest/gtest.h>

#include "conclave/election/failover/planted_bugs.h"

#include "tests/sim/election/failover_simulation.h"
#include "tests/sim/recipes/seeds.h"

namespace conclave::sim {
namespace {

// Three machines with two copies, most of the time.
SimReport run_with_copies(std::uint64_t seed, bool traces, bool settles) {
  const int machines = seed % 4 == 0 ? 4 : seed % 7 == 0 ? 2 : 3;
  FailoverSimulation simulation(seed, traces, machines);
  simulation.use_copies(seed % 8 == 0 ? 3 : 2);
  return simulation.run(settles);
}

TEST(CopiesSimulation, HoldsUnderFaults) {
  const bool traces = is_replay();
  expect_no_violation(60, [&](std::uint64_t seed) { return run_with_copies(seed, traces, true); },
                      {"terms", "hand-overs", "writes acknowledged", "power cuts", "data lost"});
}

TEST(CopiesSimulation, FindsEachPlantedBug) {
  expect_bugs_found(200, [](std::uint64_t seed) { return run_with_copies(seed, false, false); },
                    {{PLANTED_BUG(election, needs_one_report_less), "write is lost"},
                     {PLANTED_BUG(election, reports_attached), "write is lost"},
                     {PLANTED_BUG(election, follows_unrecorded), "unrecorded upstream"},
                     {PLANTED_BUG(election, forgets_former_upstream), "unrecorded upstream"}});
}

// The leader a has two replicas, and only b has acknowledged the last writes.
struct LaggingReplica {
  explicit LaggingReplica(std::uint64_t seed) : simulation(seed, false) {
    simulation.use_copies(2);
    simulation.start_calm(election::kAnyLag, 8s);
    a = simulation.leader();
    b = &simulation.replica_at(1);
    c = &simulation.replica_at(2);
    c->stalled_until = simulation.world.now() + 4s;
    simulation.advance(2s);
  }

  FailoverSimulation simulation;
  Replica* a;
  Replica* b;
  Replica* c;
};

TEST(CopiesSimulation, NobodyLeadsWhileBothCopiesOfAWriteAreOff) {
  const SeedRun run = [](std::uint64_t seed) {
    LaggingReplica site(seed);
    FailoverSimulation& simulation = site.simulation;
    FailoverSimulation::power_off(*site.a);
    FailoverSimulation::power_off(*site.b);
    simulation.advance(30s);
    if (simulation.failed()) return simulation.report;
    EXPECT_EQ(simulation.snapshot().ineligible.at(0).reason, election::Reason::may_lack_writes);
    FailoverSimulation::power_on(*site.b);
    simulation.await_leader(10s);
    EXPECT_EQ(simulation.leader(), site.b);
    return simulation.report;
  };
  expect_rule_holds(run, {{PLANTED_BUG(election, needs_one_report_less), "write is lost"}});
}

TEST(CopiesSimulation, AReplicaThatHasLostItsDataDoesNotCount) {
  const SeedRun run = [](std::uint64_t seed) {
    LaggingReplica site(seed);
    FailoverSimulation& simulation = site.simulation;
    FailoverSimulation::power_off(*site.a);
    FailoverSimulation::erase_data(*site.b);
    simulation.advance(20s);
    if (simulation.failed()) return simulation.report;
    FailoverSimulation::power_on(*site.a);
    simulation.await_leader(10s);
    EXPECT_EQ(simulation.leader(), site.a);
    return simulation.report;
  };
  expect_rule_holds(run, {{PLANTED_BUG(election, counts_lost_copy), "write is lost"}});
}

TEST(CopiesSimulation, ALastResortLeadsForItsDataAndIsNotMoved) {
  const SeedRun run = [](std::uint64_t seed) {
    LaggingReplica site(seed);
    site.b->notes.is_last_resort = true;
    FailoverSimulation::power_off(*site.a);
    site.simulation.await_leader(10s);
    EXPECT_EQ(site.simulation.leader(), site.b);
    site.c->stalled_until = {};
    site.simulation.advance(10s);
    if (site.simulation.leader() != site.b) site.simulation.fail("the leader is moved");
    return site.simulation.report;
  };
  expect_rule_holds(run, {{PLANTED_BUG(election, moves_last_resort_leader)}});
}

TEST(CopiesSimulation, ALeaderNeedsNoReportOnlyAfterACleanStopWithAllItsData) {
  for (const auto& [is_clean, keeps_data] : {std::pair(true, true), {true, false}, {false, true}}) {
    LaggingReplica site(1);
    FailoverSimulation::power_off(*site.b);
    FailoverSimulation::power_off(*site.c);
    site.simulation.advance(6s);
    site.a->is_retired = true;
    is_clean ? site.a->process->quit() : FailoverSimulation::power_off(*site.a);
    site.simulation.advance(6s);
    if (!keeps_data) FailoverSimulation::erase_data(*site.a);
    FailoverSimulation::power_on(*site.a);
    site.simulation.advance(15s);
    EXPECT_EQ(site.simulation.leader(), is_clean && keeps_data ? site.a : nullptr);
  }
}

TEST(CopiesSimulation, ALeaderThatNobodyHasFollowedIsNotNeeded) {
  const SeedRun run = [](std::uint64_t seed) {
    LaggingReplica site(seed);
    FailoverSimulation& simulation = site.simulation;
    FailoverSimulation::power_off(*site.a);
    while (site.b->promoted_on.empty() && !simulation.failed()) simulation.advance(1ms);
    FailoverSimulation::power_off(*site.c);
    simulation.advance(2s);
    EXPECT_EQ(simulation.leader(), site.b);
    FailoverSimulation::power_off(*site.b);
    simulation.advance(6s);
    FailoverSimulation::power_on(*site.a);
    FailoverSimulation::power_on(*site.c);
    simulation.await_leader(15s);
    if (simulation.leader() != site.a) simulation.fail("nobody leads");
    return simulation.report;
  };
  expect_rule_holds(run, {{PLANTED_BUG(election, last_term_always_decides), "nobody leads"}});
}

// b has led before, and r still replicates b because r's candidate has not run since. So b gets
// writes acknowledged as soon as it is promoted, although the cluster never hears of the promotion.
TEST(CopiesSimulation, APromotionThatTheClusterHasMissedMayHaveAcknowledgedWrites) {
  const SeedRun run = [](std::uint64_t seed) {
    FailoverSimulation simulation(seed, false, 4);
    simulation.use_copies(2);
    simulation.start_calm(election::kAnyLag, 8s);
    Replica& b = *simulation.leader();
    Replica& a = simulation.replica_at(1);
    Replica& c = simulation.replica_at(2);
    Replica& r = simulation.replica_at(3);
    r.is_retired = true;
    r.process->kill();
    simulation.advance(5s);
    simulation.hand_over_to(a);
    simulation.advance(3s);
    EXPECT_EQ(simulation.leader(), &a);
    // a goes on writing a history of its own, which becomes the longest.
    c.stalled_until = Instant::max();
    a.is_retired = true;
    a.process->kill();
    while (b.promoted_on.empty() && !simulation.failed()) simulation.advance(1ms);
    b.process->client().cut_off(1min);
    simulation.advance(1s);
    FailoverSimulation::power_off(b);
    simulation.advance(5s);
    FailoverSimulation::power_on(a);
    FailoverSimulation::power_on(r);
    simulation.advance(15s);
    return simulation.report;
  };
  expect_rule_holds(run, {{PLANTED_BUG(election, ignores_unnoticed_promotion), "write is lost"}});
}

}  // namespace
}  // namespace conclave::sim
