// A demotion that keeps failing: when it stops the failover, and what lets the failover go on.

#include <algorithm>
#include <cstdint>

#include <gtest/gtest.h>

#include "planted_bugs.h"
#include "tests/sim/election/failover_simulation.h"
#include "tests/sim/recipes/seeds.h"

namespace conclave::sim {
namespace {

// Makes the leader's check and its demotion fail, for longer than a failover would take.
Replica& strand_leader(FailoverSimulation& simulation) {
  Replica& leader = *simulation.leader();
  leader.is_stuck = true;
  leader.healthy = false;
  simulation.advance(15s);
  return leader;
}

bool has_another_led(FailoverSimulation& simulation, const Replica& former) {
  return std::ranges::any_of(simulation.replicas(), [&](const Replica& replica) {
    return &replica != &former && replica.takes_writes;
  });
}

TEST(FailedDemotion, BlocksTheFailoverThroughAnExitAndARestartUntilItSucceeds) {
  const SeedRun run = [](std::uint64_t seed) {
    FailoverSimulation simulation(seed, false);
    simulation.start_calm(std::nullopt);
    Replica& former = strand_leader(simulation);
    // The next process then needs a while to find out for itself that the demotion fails.
    former.demote_time = 1500ms;
    former.process->quit();
    simulation.advance(30s);
    if (former.process == nullptr) simulation.fail("the candidate is not started again");
    if (has_another_led(simulation, former)) simulation.fail("two services are promoted");
    former.is_stuck = false;
    simulation.advance(10s);
    if (!has_another_led(simulation, former)) simulation.fail("nobody leads after the demotion");
    return simulation.report;
  };
  expect_rule_holds(run, {{PLANTED_BUG(failover, ignores_failed_demotion), "failed demotion"},
                          {PLANTED_BUG(failover, erases_failed_demotion), "failed demotion"}});
}

TEST(FailedDemotion, KeepsAnotherClientFromLeading) {
  const SeedRun run = [](std::uint64_t seed) {
    FailoverSimulation simulation(seed, false);
    simulation.start_calm(std::nullopt);
    simulation.add_foreigner(1min);
    strand_leader(simulation);
    if (simulation.snapshot().acting_leader() != nullptr) simulation.fail("the client leads");
    return simulation.report;
  };
  expect_rule_holds(run, {{PLANTED_BUG(failover, leaves_undemoted), "the client leads"}});
}

TEST(FailedDemotion, YieldsOnlyToForceAndThenBlocksNoLaterFailover) {
  for (const bool goes_off : {false, true}) {
    FailoverSimulation simulation(1, false);
    simulation.start_calm(std::nullopt);
    const Replica& chosen = simulation.replica_at(2);
    Replica& former = strand_leader(simulation);
    if (goes_off) FailoverSimulation::power_off(former);
    simulation.advance(15s);
    simulation.hand_over_to(chosen);
    simulation.advance(5s);
    EXPECT_FALSE(has_another_led(simulation, former));
    simulation.force_to_lead(chosen);
    simulation.advance(5s);
    former.takes_writes = false;
    ASSERT_EQ(simulation.leader(), &chosen);
    EXPECT_LT(simulation.fail_over(10s), 2s);
    EXPECT_FALSE(simulation.failed());
  }
}

TEST(FailedDemotion, IsFollowedByTheBestCandidate) {
  for (std::uint64_t seed = 1; seed <= 8; ++seed) {
    FailoverSimulation simulation(seed, false);
    simulation.start_calm(std::nullopt);
    simulation.replica_at(1 + seed % 2).source = nullptr;
    const Replica& best = simulation.replica_at(2 - seed % 2);
    Replica& former = strand_leader(simulation);
    former.process->quit();
    simulation.advance(30s);
    former.is_stuck = false;
    simulation.advance(10s);
    EXPECT_EQ(simulation.leader(), &best) << "seed " << seed;
  }
}

TEST(FailedDemotion, BlocksNothingUnderAMaximumLag) {
  FailoverSimulation simulation(1, false);
  simulation.start_calm(1000);
  const Replica& former = strand_leader(simulation);
  EXPECT_TRUE(has_another_led(simulation, former));
}

TEST(FailedDemotion, BlocksUnderCopiesUnlessTheServiceHasReportedThem) {
  for (const bool reports : {false, true}) {
    FailoverSimulation simulation(1, false);
    simulation.use_copies(2);
    for (Replica& replica : simulation.replicas()) replica.reports_copies = reports;
    simulation.start_calm(election::kAnyLag);
    const Replica& former = strand_leader(simulation);
    EXPECT_EQ(has_another_led(simulation, former), reports);
    EXPECT_FALSE(simulation.failed());
  }
}

}  // namespace
}  // namespace conclave::sim
