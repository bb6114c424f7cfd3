// Directed cases in which a service renames its history, or goes back to an earlier one. They are
// the moments that hooks/redis/history.sh lists.

#include <cstdint>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "planted_bugs.h"
#include "tests/sim/election/failover_simulation.h"
#include "tests/sim/recipes/seeds.h"

namespace conclave::sim {
namespace {

// A site whose leader has begun a new history at its promotion, as Redis does after a start from an
// append-only file. The leader takes no writes. The other replicas need `follow_time` to follow it.
struct RenumberedSite {
  RenumberedSite(std::uint64_t seed, Duration follow_time) : simulation(seed, false) {
    for (Replica& replica : simulation.replicas()) replica.provenance.history = "old";
    simulation.start_calm(15, 30s);
    simulation.stop_checking();
    leader = &simulation.replica_at(1);
    followers = {&simulation.replica_at(0), &simulation.replica_at(2)};
    for (Replica& replica : simulation.replicas()) replica.has_fixed_position = true;
    simulation.advance(3s);
    old_position = leader->position;
    leader->counts_anew = true;
    for (Replica* follower : followers) follower->follow_time = follow_time;
    simulation.hand_over_to(*leader);
    simulation.advance(2s);
    EXPECT_EQ(simulation.leader(), leader);
  }

  // The leader's service restarts. Until its demotion it may name another history than afterwards.
  void restart_leader(std::int64_t position, const std::string& at_first, const std::string& then) {
    leader->takes_writes = leader->healthy = false;
    leader->position = position;
    leader->provenance = {.history = at_first};
    for (Replica* follower : followers) follower->source = nullptr;
    while (!leader->promoted_on.empty() && !simulation.failed()) simulation.advance(10ms);
    leader->provenance.history = then;
    leader->healthy = true;
  }

  void expect_leader() {
    if (simulation.await_leader(15s) >= 15s) simulation.fail("nobody leads");
  }

  SimReport lose_leader() {
    FailoverSimulation::power_off(*leader);
    expect_leader();
    return simulation.report;
  }

  FailoverSimulation simulation;
  Replica* leader = nullptr;
  std::vector<Replica*> followers;
  std::int64_t old_position = 0;
};

// The backlog expires, a backup creates it again, and DEBUG CHANGE-REPL-ID runs.
TEST(FailoverSimulation, ReplicasThatKeepAnEarlierNameOfTheHistoryAreInSync) {
  const SeedRun run = [](std::uint64_t seed) {
    RenumberedSite site(seed, 0s);
    for (const char* name : {"expired", "created", "changed"}) {
      site.leader->provenance.history = name;
      site.simulation.advance(2s);
    }
    return site.lose_leader();
  };
  expect_rule_holds(run, {{PLANTED_BUG(failover, forgets_earlier_names), "nobody leads"}});
}

// The first replica creates the backlog, and gets the new name with its full synchronization.
TEST(FailoverSimulation, AFollowerKnowsANameThatTheLeaderHadNoTimeToReport) {
  for (const bool restarts_candidates : {false, true}) {
    const SeedRun run = [restarts_candidates](std::uint64_t seed) {
      RenumberedSite site(seed, 4s);
      site.leader->read_time = 1h;
      site.leader->provenance.history = "with backlog";
      site.simulation.advance(5s);
      for (Replica* follower : site.followers) {
        EXPECT_EQ(follower->provenance.history, "with backlog");
        if (!restarts_candidates) continue;
        follower->process->kill();
        follower->starts_at = site.simulation.world.now() + 4s;
      }
      return site.lose_leader();
    };
    expect_rule_holds(run, {{PLANTED_BUG(failover, ignores_followed_history), "nobody leads"}});
  }
}

// A promotion that is never recorded, FAILOVER, a partial resynchronization and a start as a master
// from a dump all keep the earlier name as a second one.
TEST(FailoverSimulation, AServiceThatReportsTheLeadersNameAsAFormerOneIsInSync) {
  const SeedRun run = [](std::uint64_t seed) {
    RenumberedSite site(seed, 0s);
    site.simulation.advance(2s);
    for (Replica* follower : site.followers) {
      follower->provenance = {.history = "promoted " + follower->config.value,
                              .former_histories = {site.leader->provenance.history}};
    }
    return site.lose_leader();
  };
  expect_rule_holds(run, {{PLANTED_BUG(failover, ignores_former_histories), "nobody leads"}});
}

// A start from an append-only file, or from a dump, that knows nothing of the promotion.
TEST(FailoverSimulation, ALeaderThatRestartsBeforeItsFirstReplicaLeadsAgain) {
  for (const char* at_first : {"", "old"}) {
    const SeedRun run = [at_first](std::uint64_t seed) {
      RenumberedSite site(seed, 1h);
      for (int restart = 0; restart < 3 && !site.simulation.failed(); ++restart) {
        site.restart_leader(site.old_position, at_first, "old");
        // The second time, the whole machine restarts.
        if (restart == 1) site.leader->process->kill();
        site.leader->starts_at = {};
        site.expect_leader();
        site.simulation.advance(2s);
        if (site.simulation.leader() != site.leader) site.simulation.fail("nobody leads");
      }
      return site.simulation.report;
    };
    expect_rule_holds(run, {{PLANTED_BUG(failover, overlooks_old_numbering), "nobody leads"}});
  }
}

TEST(FailoverSimulation, TheOldNumberingOfALeaderDoesNotBeatTheWritesOfItsTerm) {
  const SeedRun run = [](std::uint64_t seed) {
    RenumberedSite site(seed, 0s);
    site.leader->position += 10;
    site.simulation.advance(3s);
    site.restart_leader(site.old_position, "", "old");
    site.expect_leader();
    if (site.simulation.leader() == site.leader) site.simulation.fail("the writes are lost");
    return site.simulation.report;
  };
  expect_rule_holds(run, {});
}

// A start from a backup that is older than the leader's election, and counts in another history.
TEST(FailoverSimulation, ALeaderThatReturnsWithAnotherHistoryDoesNotOutdoItsReplicas) {
  const SeedRun run = [](std::uint64_t seed) {
    RenumberedSite site(seed, 0s);
    site.simulation.advance(2s);
    site.restart_leader(0, "empty", "backup");
    site.leader->position = site.old_position - 1;
    for (Replica* follower : site.followers) follower->read_time = 900ms;
    site.expect_leader();
    if (site.simulation.leader() == site.leader) site.simulation.fail("the backup leads");
    return site.simulation.report;
  };
  expect_rule_holds(run, {{PLANTED_BUG(failover, mixes_numberings), "nobody leads"}});
}

// A start without data, from a dump without a name, or from the files of an earlier history.
TEST(FailoverSimulation, AFollowerThatRestartsWithAnotherHistoryIsOutOfSync) {
  for (const char* name : {"random", "old"}) {
    const SeedRun run = [name](std::uint64_t seed) {
      RenumberedSite site(seed, 4s);
      site.leader->read_time = 1h;
      site.leader->provenance.history = "with backlog";
      site.simulation.advance(5s);
      Replica& restarted = *site.followers.front();
      restarted.source = nullptr;
      restarted.provenance.history = name;
      restarted.position = site.old_position;
      site.lose_leader();
      if (site.simulation.leader() == &restarted) site.simulation.fail("the wrong one leads");
      return site.simulation.report;
    };
    expect_rule_holds(run, {{PLANTED_BUG(failover, ignores_histories), "the wrong one"}});
  }
}

}  // namespace
}  // namespace conclave::sim
