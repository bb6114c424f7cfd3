// Directed cases in which what the election knows of a replica's data is out of date.

#include <algorithm>
#include <cstdint>
#include <utility>

#include <gtest/gtest.h>

#include "planted_bugs.h"
#include "tests/sim/election/failover_simulation.h"
#include "tests/sim/recipes/seeds.h"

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

TEST(FailoverSimulation, ALeaderThatCountsAnewFromItsElectionHasASuccessor) {
  const SeedRun run = [](std::uint64_t seed) {
    FailoverSimulation simulation(seed, false);
    for (Replica& replica : simulation.replicas()) replica.provenance.history = "first";
    simulation.start_calm(15, 30s);
    simulation.stop_checking();
    simulation.replica_at(1).counts_anew = true;
    simulation.hand_over_to(simulation.replica_at(1));
    simulation.advance(5s);
    if (simulation.fail_over(5s) > 2s) simulation.fail("nobody leads");
    return simulation.report;
  };
  expect_rule_holds(run, {{PLANTED_BUG(failover, keeps_position_over_promotion), "nobody leads"}});
}

TEST(FailoverSimulation, AnOlderHistoryDoesNotLookAhead) {
  const SeedRun run = [](std::uint64_t seed) {
    FailoverSimulation simulation(seed, false);
    for (Replica& replica : simulation.replicas()) replica.provenance.history = "first";
    simulation.start_calm(15, 30s);
    simulation.stop_checking();
    const Replica& current = simulation.replica_at(2);
    simulation.replica_at(1).follow_time = 1h;
    simulation.leader()->counts_anew = true;
    simulation.set_paused(true);
    simulation.set_paused(false, 4s);
    simulation.fail_over(10s);
    if (simulation.leader() != &current) simulation.fail("the wrong one leads");
    return simulation.report;
  };
  expect_rule_holds(run, {{PLANTED_BUG(failover, ignores_histories), "the wrong one"}});
}

TEST(FailoverSimulation, AnEmptyServiceWaitsForThoseThatAreLoading) {
  const SeedRun run = [](std::uint64_t seed) {
    FailoverSimulation simulation(seed, false);
    simulation.start_calm(std::nullopt, 10s);
    simulation.stop_checking();
    Replica& empty = *simulation.leader();
    for (Replica& replica : simulation.replicas()) {
      FailoverSimulation::power_off(replica);
      FailoverSimulation::power_on(replica);
      replica.is_off = replica.notes.is_loading = &replica != &empty;
    }
    FailoverSimulation::erase_data(empty);
    simulation.advance(60s);
    for (Replica& replica : simulation.replicas())
      replica.is_off = replica.notes.is_loading = false;
    EXPECT_LT(simulation.await_leader(10s), 10s);
    if (simulation.leader() == &empty) simulation.fail("the empty one leads");
    return simulation.report;
  };
  expect_rule_holds(run, {{PLANTED_BUG(failover, overtakes_loading), "the empty one"}});
}

// During a term, a replica is in sync if its follow hook hangs, but not if that hook fails.
enum class FollowHooks : std::uint8_t { hang, fail };

Replica& start_leader_without_follower(FailoverSimulation& simulation, election::Rank max_lag,
                                       FollowHooks hooks = FollowHooks::hang) {
  for (Replica& replica : simulation.replicas()) replica.provenance.history = "first";
  simulation.set_ttl(10s);
  simulation.start_calm(max_lag, 15s);
  simulation.stop_checking();
  Replica& leader = simulation.replica_at(1);
  for (Replica& replica : simulation.replicas()) {
    if (hooks == FollowHooks::hang) replica.follow_time = 1h;
    if (hooks == FollowHooks::fail && &replica != &leader) replica.stalled_until = Instant::max();
  }
  simulation.hand_over_to(leader);
  simulation.advance(3s);
  EXPECT_EQ(simulation.leader(), &leader);
  return leader;
}

TEST(FailoverSimulation, AnEmptyServiceDoesNotLeadHoweverLargeTheMaximumLagIs) {
  const SeedRun run = [](std::uint64_t seed) {
    FailoverSimulation simulation(seed, false);
    Replica& restarted = start_leader_without_follower(simulation, 1'000'000);
    FailoverSimulation::erase_data(restarted);
    restarted.provenance.history = "second";
    restarted.healthy = false;
    simulation.advance(6s);
    restarted.healthy = true;
    simulation.await_leader(60s);
    if (simulation.leader() == &restarted) simulation.fail("the data are lost");
    return simulation.report;
  };
  expect_rule_holds(run, {{PLANTED_BUG(failover, empty_service_is_within_lag), "data are lost"}});
}

TEST(FailoverSimulation, AnEmptyLeaderWithoutFollowersDoesNotGoOnAfterAPause) {
  const SeedRun run = [](std::uint64_t seed) {
    FailoverSimulation simulation(seed, false);
    const election::Rank max_lag = seed % 2 == 0 ? election::Rank(1'000'000) : std::nullopt;
    Replica& restarted = start_leader_without_follower(simulation, max_lag, FollowHooks::fail);
    simulation.set_paused(true);
    FailoverSimulation::erase_data(restarted);
    simulation.advance(3s);
    simulation.try_resume(false);
    simulation.advance(30s);
    if (simulation.leader() == &restarted) simulation.fail("the data are lost");
    return simulation.report;
  };
  expect_rule_holds(run,
                    {{PLANTED_BUG(failover, resumes_empty_without_follower), "data are lost"}});
}

TEST(FailoverSimulation, APauseDoesNotEndWhileThoseWithTheDataOfAnEmptyLeaderAreDown) {
  FailoverSimulation simulation(1, false);
  Replica& restarted = start_leader_without_follower(simulation, std::nullopt, FollowHooks::fail);
  simulation.set_paused(true);
  FailoverSimulation::erase_data(restarted);
  for (Replica& replica : simulation.replicas()) replica.healthy = &replica == &restarted;
  simulation.advance(6s);
  EXPECT_NE(simulation.try_resume(false).find("has lost data"), std::string::npos);
  for (Replica& replica : simulation.replicas()) replica.healthy = true;
  simulation.advance(3s);
  EXPECT_EQ(simulation.try_resume(false), "");
  EXPECT_LT(simulation.await_leader(20s), 20s);
  EXPECT_NE(simulation.leader(), &restarted);
}

TEST(FailoverSimulation, ALeaderThatLosesDataBeforeItsFirstReplicaDoesNotLeadAgain) {
  for (const bool has_dump : {false, true}) {
    const SeedRun run = [has_dump](std::uint64_t seed) {
      FailoverSimulation simulation(seed, false);
      Replica& restarted = start_leader_without_follower(simulation, std::nullopt);
      FailoverSimulation::erase_data(restarted);
      if (has_dump) restarted.position = 1;
      for (Replica& replica : simulation.replicas()) replica.healthy = false;
      simulation.advance(seed % 2 == 0 ? 6s : 25s);
      // Replicas that have just recovered wait for the last leader.
      for (Replica& replica : simulation.replicas()) replica.healthy = &replica != &restarted;
      simulation.advance(3s);
      restarted.healthy = true;
      EXPECT_LT(simulation.await_leader(5s), 5s);
      if (simulation.leader() == &restarted) simulation.fail("the data are lost");
      return simulation.report;
    };
    expect_rule_holds(run, {{PLANTED_BUG(failover, emptied_leader_leads_again), "data are lost"}});
  }
}

TEST(FailoverSimulation, AReplicaDoesNotWaitForALeaderThatIsLoading) {
  FailoverSimulation simulation(1, false);
  simulation.start_calm(std::nullopt, 10s);
  Replica& former = *simulation.leader();
  former.position += 5;
  former.is_off = former.notes.is_loading = true;
  simulation.advance(6s);
  EXPECT_TRUE(simulation.leader() != nullptr && simulation.leader() != &former);
}

TEST(FailoverSimulation, OnlyForceUndoesARestoreInAPause) {
  FailoverSimulation simulation(1, false);
  simulation.start_calm(15, 60s);
  simulation.stop_checking();
  simulation.set_paused(true);
  Replica& restored = *simulation.leader();
  restored.provenance.is_own = true;
  restored.position = 10;
  EXPECT_NE(simulation.try_resume(false).find("as after a restore"), std::string::npos);
  EXPECT_EQ(simulation.leader(), &restored);
  EXPECT_EQ(simulation.try_resume(true), "");
  EXPECT_TRUE(simulation.leader() != nullptr && simulation.leader() != &restored);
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
  expect_rule_holds(run, {{PLANTED_BUG(failover, trusts_position_before_hook), "its last hook"}});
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
    expect_rule_holds(run, {{PLANTED_BUG(failover, trusts_position_before_hook), "does not lead"}});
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
    if (snapshot.observe(snapshot.history, 0).leader_position() > rewound.position) {
      simulation.fail("the mark is too high");
    }
    return simulation.report;
  };
  expect_rule_holds(run, {{PLANTED_BUG(failover, trusts_position_before_hook), "too high"}});
}

TEST(FailoverSimulation, AReplicaThatTookWritesInAPauseLeadsAfterIt) {
  const SeedRun run = [](std::uint64_t seed) {
    FailoverSimulation simulation(seed, false);
    simulation.start_calm(15);
    simulation.stop_checking();
    Replica& promoted = simulation.replica_at(2);
    simulation.set_paused(true);
    simulation.leader()->takes_writes = false;
    simulation.advance(1s);
    promoted.source = nullptr;
    promoted.position += 5;
    simulation.advance(3s);
    simulation.set_paused(false);
    simulation.advance(8s);
    if (simulation.leader() != &promoted) simulation.fail("the writes of the pause are lost");
    return simulation.report;
  };
  expect_rule_holds(run, {{PLANTED_BUG(failover, resumes_behind_follower), "are lost"}});
}

// HoldsUnderFaults has this incident too, but on few of its seeds.
TEST(FailoverSimulation, HoldsWhenTheStoreIsLostAndCandidatesCrash) {
  const SeedRun run = [traces = is_replay()](std::uint64_t seed) {
    FailoverSimulation simulation(seed, traces);
    simulation.limit_lag(seed % 2 == 0 ? 0 : 15);
    simulation.limit_to({Incident::stall, Incident::illness, Incident::step_down,
                         Incident::maintenance, Incident::loss_with_crashes,
                         Incident::loss_with_crashes, Incident::loss_with_crashes});
    return simulation.run(true);
  };
  expect_no_violation(40, run, {"stores lost with crashes"});
  if (is_replay()) return;
  expect_bugs_found(40, run, {{PLANTED_BUG(failover, trusts_empty_store), "leads although"}});
}

TEST(FailoverSimulation, ATermThatIsRecordedLateDoesNotEndTheRunningOne) {
  const SeedRun run = [](std::uint64_t seed) {
    FailoverSimulation simulation(seed, false);
    simulation.start_calm(std::nullopt);
    simulation.stop_checking();
    simulation.step_down();
    simulation.advance(2s);
    // This is what the store has if the write of an earlier, short term has come first.
    election::History history = simulation.snapshot().history;
    const election::TermId running = std::exchange(history.terms.back().id, 2);
    history.terms.back().candidate = "another";
    history.terms.back().ended_ms = 1;
    simulation.remember(history);
    simulation.advance(2s);
    if (simulation.snapshot().history.terms.back().id != running) {
      simulation.fail("the running term is not the latest");
    }
    return simulation.report;
  };
  expect_rule_holds(run, {{PLANTED_BUG(failover, late_term_comes_last), "not the latest"}});
}

TEST(FailoverSimulation, ANewElectionWaitsOneTtlUnlessAnOperatorChooses) {
  for (const bool is_chosen : {false, true}) {
    FailoverSimulation simulation(1, false);
    simulation.start_calm(15, 1s);
    EXPECT_EQ(simulation.leader(), nullptr);
    ASSERT_EQ(simulation.snapshot().ineligible.size(), 3U);
    for (const election::Entry& entry : simulation.snapshot().ineligible) {
      EXPECT_EQ(entry.reason, election::Reason::store_may_be_wiped) << entry.reason_text;
    }
    const Replica& last = simulation.replicas().back();
    if (is_chosen) simulation.hand_over_to(last);
    simulation.advance(is_chosen ? 500ms : last.config.ttl - 500ms);
    ASSERT_NE(simulation.leader(), nullptr);
    EXPECT_TRUE(!is_chosen || simulation.leader() == &last);
  }
}

// The store is wiped, and a new process of one follower is alone with it for more than a TTL.
Replica& elect_in_wiped_store(FailoverSimulation& simulation, bool is_stale) {
  simulation.start_calm(15);
  simulation.stop_checking();
  Replica& chosen = simulation.replica_at(1);
  if (is_stale) chosen.source = nullptr;
  simulation.advance(10s);
  for (Replica& replica : simulation.replicas()) {
    &replica == &chosen ? replica.process->kill() : replica.process->client().cut_off(6s);
    replica.starts_at = {};
  }
  simulation.wipe();
  simulation.advance(5s);
  EXPECT_EQ(simulation.leader(), &chosen);
  simulation.advance(10s);
  return chosen;
}

TEST(FailoverSimulation, AStaleLeaderOfAWipedStoreStepsDownAndAnOperatorChooses) {
  const SeedRun run = [](std::uint64_t seed) {
    FailoverSimulation simulation(seed, false);
    const Replica& stale = elect_in_wiped_store(simulation, true);
    if (simulation.leader() != nullptr) {
      simulation.fail("somebody leads");
      return simulation.report;
    }
    for (const Replica& replica : simulation.replicas()) EXPECT_NE(replica.source, &stale);
    Replica& best = *std::ranges::max_element(simulation.replicas(), {}, &Replica::position);
    simulation.force_to_lead(best);
    simulation.advance(2s);
    EXPECT_EQ(simulation.leader(), &best);
    EXPECT_EQ(stale.source, &best);
    return simulation.report;
  };
  expect_rule_holds(run, {{PLANTED_BUG(failover, stale_leader_stays), "somebody leads"}});
}

TEST(FailoverSimulation, AStaleReplicaThatStartsFirstOnAWipedStoreLetsABetterOneLead) {
  const SeedRun run = [](std::uint64_t seed) {
    FailoverSimulation simulation(seed, false, 2);
    simulation.start_calm(15);
    simulation.stop_checking();
    Replica& stale = simulation.replica_at(1);
    stale.source = nullptr;
    simulation.advance(10s);
    for (Replica& replica : simulation.replicas()) FailoverSimulation::power_off(replica);
    simulation.wipe();
    FailoverSimulation::power_on(stale);
    simulation.advance(1s);
    for (Replica& replica : simulation.replicas()) FailoverSimulation::power_on(replica);
    simulation.await_leader(20s);
    if (simulation.leader() == nullptr) simulation.fail("nobody leads");
    if (simulation.leader() == &stale) simulation.fail("the stale replica leads");
    return simulation.report;
  };
  for (std::uint64_t seed = 1; seed <= 100; ++seed) {
    for (const auto& violation : run(seed).violations) ADD_FAILURE() << seed << ": " << violation;
  }
  expect_bugs_found(100, run, {{PLANTED_BUG(failover, key_counts_as_entered), "stale replica"}});
}

TEST(FailoverSimulation, AnUpToDateLeaderOfAWipedStoreStays) {
  FailoverSimulation simulation(1, false);
  const Replica& chosen = elect_in_wiped_store(simulation, false);
  EXPECT_EQ(simulation.leader(), &chosen);
  for (const Replica& replica : simulation.replicas()) {
    EXPECT_EQ(replica.source, &replica == &chosen ? nullptr : &chosen);
  }
}

}  // namespace
}  // namespace conclave::sim
