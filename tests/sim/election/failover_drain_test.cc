// Directed cases in which a rollout has drained the machine of a candidate.

#include <cstdint>
#include <functional>

#include <gtest/gtest.h>

#include "conclave/failover/rules/drain.h"

#include "planted_bugs.h"
#include "tests/sim/election/failover_simulation.h"
#include "tests/sim/recipes/seeds.h"

namespace conclave::sim {
namespace {

using DrainKind = election::DrainVerdict::Kind;

SeedRun calm_run(election::Rank max_lag, const std::function<void(FailoverSimulation&)>& events) {
  return [max_lag, events](std::uint64_t seed) {
    FailoverSimulation simulation(seed, false);
    simulation.start_calm(max_lag);
    events(simulation);
    return simulation.report;
  };
}

DrainKind drain_verdict(const FailoverSimulation& simulation) {
  return election::decide_drain(simulation.snapshot(), simulation.snapshot().history).kind;
}

TEST(FailoverSimulation, ADrainedLeaderHandsOverOnceACandidateIsInService) {
  const SeedRun run = calm_run(15, [](FailoverSimulation& simulation) {
    const Replica* former = simulation.leader();
    Replica& next = simulation.replica_at(2);
    for (const Replica& replica : simulation.replicas()) {
      if (&replica != former) simulation.set_drained(replica, true);
    }
    simulation.set_drained(*former, true);
    simulation.advance(3s);
    if (simulation.leader() != former) simulation.fail("a drained candidate has taken over");
    simulation.set_drained(next, false);
    simulation.advance(5s);
    if (simulation.leader() != &next) simulation.fail("the drained leader stays");
  });
  expect_rule_holds(run, {{PLANTED_BUG(failover, leader_ignores_drain), "leader stays"}});
}

TEST(FailoverSimulation, ADrainedLeaderWaitsUntilItsSuccessorIsReady) {
  const SeedRun run = calm_run(std::nullopt, [](FailoverSimulation& simulation) {
    election::Snapshot drained = simulation.snapshot();
    drained.drains[drained.queue.at(0).entry.value().candidate] = {"host", 1};
    drained.queue.at(2).entry.value().is_drained = true;
    const auto expect = [&](DrainKind kind, const std::function<void(election::Entry&)>& change) {
      election::Snapshot snapshot = drained;
      change(snapshot.queue.at(1).entry.value());
      const DrainKind found = election::decide_drain(snapshot, snapshot.history).kind;
      if (found != kind) simulation.fail("the wrong verdict about a successor");
    };
    expect(DrainKind::hand_over, [](election::Entry&) {});
    expect(DrainKind::wait, [](election::Entry& entry) {
      entry.follower.hook = election::Entry::FollowHook::running;
    });
    expect(DrainKind::wait, [](election::Entry& entry) { entry.reading.is_outdated = true; });
    expect(DrainKind::wait, [](election::Entry& entry) { entry.synced = 0; });
    expect(DrainKind::stay, [](election::Entry& entry) {
      entry.follower.hook = election::Entry::FollowHook::retrying;
    });
  });
  expect_rule_holds(run, {{PLANTED_BUG(failover, drain_picks_anybody), "the wrong verdict"}});
}

TEST(FailoverSimulation, AFailedHandOverIsNotRepeatedUnderTheSameDrain) {
  const SeedRun run = calm_run(1000, [](FailoverSimulation& simulation) {
    const Replica* former = simulation.leader();
    for (Replica& replica : simulation.replicas()) {
      replica.stalled_until = simulation.world.now() + 1min;
    }
    simulation.advance(1s);
    simulation.set_drained(*former, true);
    simulation.advance(8s);
    for (int i = 0; i < 50; ++i) {
      simulation.advance(100ms);
      if (simulation.leader() != former || drain_verdict(simulation) != DrainKind::failed) {
        return simulation.fail("the leader keeps stopping its service");
      }
    }
  });
  expect_rule_holds(run, {{PLANTED_BUG(failover, drain_retries_hand_over), "keeps stopping"}});
}

TEST(FailoverSimulation, ADrainedCandidateWinsNoStepDownAndNoTie) {
  for (const bool steps_down : {false, true}) {
    const SeedRun run = calm_run(15, [steps_down](FailoverSimulation& simulation) {
      Replica& former = *simulation.leader();
      const Replica& idle = simulation.replica_at(2);
      simulation.set_drained(simulation.replica_at(1), true);
      former.takes_writes = false;
      simulation.advance(3s);
      former.is_retired = true;
      steps_down ? simulation.step_down() : former.process->quit();
      // The drained candidate must not lead even for a moment.
      while (simulation.leader() == nullptr && !simulation.failed()) simulation.advance(10ms);
      if (simulation.leader() != &idle) simulation.fail("the drained candidate leads");
    });
    expect_rule_holds(run, {{PLANTED_BUG(failover, ranks_ignore_drain), "drained candidate"}});
  }
}

TEST(FailoverSimulation, AnOperatorsChoiceOutlastsOnlyTheDrainThatItHasOverruled) {
  const SeedRun run = calm_run(15, [](FailoverSimulation& simulation) {
    const Replica& chosen = simulation.replica_at(1);
    simulation.set_drained(chosen, true);
    simulation.advance(1s);
    simulation.hand_over_to(chosen);
    simulation.advance(10s);
    if (simulation.leader() != &chosen) return simulation.fail("the choice was undone");
    simulation.set_drained(chosen, false);
    simulation.set_drained(chosen, true);
    simulation.advance(5s);
    if (simulation.leader() == &chosen) simulation.fail("the drained leader stays");
  });
  expect_rule_holds(run, {{PLANTED_BUG(failover, drain_overrules_operator), "was undone"}});
}

}  // namespace
}  // namespace conclave::sim
