// Replicas that have received all data, but are slow to apply it.

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "planted_bugs.h"
#include "tests/sim/election/failover_simulation.h"
#include "tests/sim/recipes/seeds.h"

namespace conclave::sim {
namespace {

// A leader takes ten writes a second, so this lag is far more than a second's worth.
constexpr std::int64_t kLongLag = 500;

// The leader a, and its replica b, which is ahead of any other in the queue.
struct ReplayingSite {
  ReplayingSite(std::uint64_t seed, int machines, bool has_prepare_hook = false)
      : simulation(seed, is_replay(), machines) {
    simulation.use_copies(2);
    for (Replica& replica : simulation.replicas()) {
      replica.config.service.has_prepare_hook = has_prepare_hook;
    }
    simulation.start_calm(election::kAnyLag, 8s);
    a = simulation.leader();
    b = &simulation.replica_at(1);
  }

  FailoverSimulation simulation;
  Replica* a;
  Replica* b;
};

TEST(ReplaySimulation, APlannedHandOverChoosesTheReplicaWithLittleToReplay) {
  for (const bool drains : {false, true}) {
    const SeedRun run = [drains](std::uint64_t seed) {
      ReplayingSite site(seed, 3);
      Replica& c = site.simulation.replica_at(2);
      site.b->provenance.replay_lag = kLongLag;
      c.stalled_until = site.simulation.world.now() + 5s;  // so b has received more than c
      site.simulation.advance(4s);
      drains ? site.simulation.set_drained(*site.a, true) : site.simulation.step_down();
      site.simulation.advance(5s);
      if (site.simulation.leader() != &c) site.simulation.fail("the slow replica is chosen");
      return site.simulation.report;
    };
    expect_rule_holds(run, {{PLANTED_BUG(failover, ignores_replay_lag), "slow replica"}});
  }
}

TEST(ReplaySimulation, TheLeaderServesUntilItsSuccessorHasReplayed) {
  const SeedRun run = [](std::uint64_t seed) {
    ReplayingSite site(seed, 2);
    site.b->provenance.replay_lag = 1;
    site.simulation.advance(3s);
    // The replica has not reported this lag yet when the operator asks.
    site.b->provenance.replay_lag = kLongLag;
    site.simulation.step_down();
    site.simulation.advance(10s);
    if (site.simulation.leader() != site.a) site.simulation.fail("the leader has stopped early");
    site.b->provenance.replay_lag = 1;
    site.simulation.advance(3s);
    if (site.simulation.leader() != site.b) site.simulation.fail("the hand-over does not happen");
    return site.simulation.report;
  };
  expect_rule_holds(run, {{PLANTED_BUG(failover, hands_over_before_replay), "stopped early"}});
}

TEST(ReplaySimulation, AReplicaThatIsSteadilyALittleBehindTakesOver) {
  const SeedRun run = [](std::uint64_t seed) {
    ReplayingSite site(seed, 2);
    site.b->provenance.replay_lag = 18;
    site.simulation.advance(5s);
    site.simulation.step_down();
    site.simulation.advance(10s);
    if (site.simulation.leader() != site.b) site.simulation.fail("the hand-over does not happen");
    return site.simulation.report;
  };
  expect_rule_holds(run, {{PLANTED_BUG(failover, refuses_short_replay), "does not happen"}});
}

TEST(ReplaySimulation, AReplayThatStandsStillIsAcceptedOnlyByTheHook) {
  for (const bool has_hook : {true, false}) {
    ReplayingSite site(1, 2, has_hook);
    site.a->takes_writes = false;
    site.b->provenance.replay_lag = 20;
    site.simulation.advance(5s);
    const Instant began = site.simulation.world.now();
    const std::string error = site.simulation.try_step_down();
    if (has_hook) {
      EXPECT_EQ(error, "");
      EXPECT_TRUE(site.simulation.world.now() < began + 6s);
    } else {
      EXPECT_NE(error.find("can lose acknowledged writes"), std::string::npos) << error;
    }
  }
}

TEST(ReplaySimulation, AHandOverIsRefusedIfTheReplayTakesTooLong) {
  ReplayingSite site(1, 2, /*has_prepare_hook=*/true);
  site.b->provenance.replay_lag = kLongLag;
  site.simulation.advance(3s);
  const std::string term = site.a->promoted_on;
  EXPECT_NE(site.simulation.try_step_down().find("too much to replay"), std::string::npos);
  EXPECT_EQ(site.a->promoted_on, term);
  site.simulation.force_to_lead(*site.b);
  site.simulation.advance(1s);
  EXPECT_FALSE(site.b->promoted_on.empty());
}

TEST(ReplaySimulation, AFailoverPrefersTheFasterReplicaOnlyAmongEquals) {
  for (const bool are_equal : {true, false}) {
    const SeedRun run = [are_equal](std::uint64_t seed) {
      ReplayingSite site(seed, 3);
      Replica& c = site.simulation.replica_at(2);
      site.b->provenance.replay_lag = kLongLag;
      if (!are_equal) c.stalled_until = Instant::max();
      site.simulation.advance(3s);
      site.a->takes_writes = false;
      site.simulation.advance(2s);
      site.b->read_time = 200ms;  // b is the last to report, and so the first to campaign
      FailoverSimulation::power_off(*site.a);
      site.simulation.await_leader(10s);
      if (site.simulation.leader() != (are_equal ? &c : site.b))
        site.simulation.fail("wrong leader");
      return site.simulation.report;
    };
    std::vector<PlantedBug> bugs;
    if (are_equal) bugs.push_back({PLANTED_BUG(failover, ignores_replay_lag)});
    expect_rule_holds(run, bugs);
  }
}

TEST(ReplaySimulation, ASmallLagCostsNoWrites) {
  const SeedRun run = [](std::uint64_t seed) {
    FailoverSimulation simulation(seed, is_replay(), 2);
    simulation.start_calm(std::nullopt, 8s);
    Replica& b = simulation.replica_at(1);
    std::set<std::int64_t> revisions;
    for (int second = 0; second < 40; ++second) {
      b.provenance.replay_lag = 1 + second % 3;
      simulation.advance(1s);
      if (second >= 10) revisions.insert(simulation.snapshot().queue.at(1).entry.value().revision);
    }
    if (revisions.size() > 20) simulation.fail("the replica writes in every round");
    return simulation.report;
  };
  expect_rule_holds(run, {{PLANTED_BUG(failover, stores_every_replay_lag), "every round"}});
}

}  // namespace
}  // namespace conclave::sim
