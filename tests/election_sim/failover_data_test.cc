// Directed cases in which what the election knows of a replica's data is out of date.

#include <cstdint>

#include <gtest/gtest.h>

#include "conclave/election/planted_bugs.h"

#include "tests/election_sim/failover_simulation.h"
#include "tests/recipes_sim/seeds.h"

namespace conclave::sim {
namespace {

// Makes a follower advertise a long history, and returns just after its follow hook has discarded
// that history. The follower then stands still, behind the leader.
Replica& rewind_follower(FailoverSimulation& simulation) {
  Replica& replica = simulation.replica_at(1);
  replica.source = nullptr;
  replica.read_time = 700ms;
  replica.lag_after_follow = 30;
  replica.healthy = false;
  replica.position += 1000;
  simulation.advance(3s);
  replica.healthy = true;
  while (replica.source == nullptr) simulation.advance(1ms);
  replica.source = nullptr;
  simulation.advance(20ms);
  return replica;
}

TEST(FailoverSimulation, AHandOverWaitsForAReplicaThatWasJustRewound) {
  const SeedRun run = [](std::uint64_t seed) {
    FailoverSimulation simulation(seed, false);
    simulation.start_calm(100);
    const Replica* former = simulation.leader();
    simulation.hand_over_to(rewind_follower(simulation));
    simulation.advance(8s);
    if (simulation.leader() != former) simulation.fail("the hand-over loses data");
    return simulation.report;
  };
  expect_rule_holds(run, {{PLANTED_BUG(election, trusts_position_before_hook), "loses data"}});
}

TEST(FailoverSimulation, AnAbandonedPositionWinsNeitherAFailoverNorAStepDown) {
  for (const bool steps_down : {false, true}) {
    const SeedRun run = [steps_down](std::uint64_t seed) {
      FailoverSimulation simulation(seed, false);
      simulation.start_calm(std::nullopt);
      Replica& best = simulation.replica_at(2);
      rewind_follower(simulation);
      simulation.leader()->is_retired = true;
      steps_down ? simulation.step_down() : simulation.leader()->process->quit();
      simulation.advance(3s);
      if (simulation.leader() != &best) simulation.fail("the best candidate does not lead");
      return simulation.report;
    };
    expect_rule_holds(run, {{PLANTED_BUG(election, trusts_position_before_hook), "does not lead"}});
  }
}

TEST(FailoverSimulation, AnAbandonedPositionDoesNotBecomeTheMarkOfAForcedLeader) {
  const SeedRun run = [](std::uint64_t seed) {
    FailoverSimulation simulation(seed, false);
    simulation.start_calm(15);
    Replica& rewound = rewind_follower(simulation);
    rewound.read_time = 900ms;
    simulation.force_to_lead(rewound);
    simulation.advance(5s);
    EXPECT_EQ(simulation.leader(), &rewound);
    const election::Snapshot& snapshot = simulation.snapshot();
    if (snapshot.observe(snapshot.memory, 0).mark() > rewound.position) {
      simulation.fail("the mark is too high");
    }
    return simulation.report;
  };
  expect_rule_holds(run, {{PLANTED_BUG(election, trusts_position_before_hook), "too high"}});
}

}  // namespace
}  // namespace conclave::sim
