#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/failover/rules/succession.h"

#include "planted_bugs.h"
#include "tests/sim/election/failover_simulation.h"
#include "tests/sim/recipes/seeds.h"

namespace conclave::sim {
namespace {

TEST(FailoverSimulation, HoldsUnderFaults) {
  const bool traces = is_replay();
  expect_no_violation(
      70, [&](std::uint64_t seed) { return FailoverSimulation(seed, traces).run(true); },
      {"terms", "terms resumed", "terms forced", "hand-overs", "hand-overs cancelled for lag",
       "preemptions", "leftovers demoted", "pauses", "keys taken back", "pauses ended by force",
       "stores lost", "stores lost in a pause", "failed demotions stored"});
}

// Each hook and each reading takes up to 80 ms of simulated time, and a TTL is at least 2 s.
TEST(FailoverSimulation, AnOrdinaryFailoverWaitsForNobody) {
  for (const election::Rank max_lag : {election::Rank(), election::Rank(15)}) {
    for (std::uint64_t seed = 1; seed <= 5; ++seed) {
      FailoverSimulation simulation(seed, false);
      simulation.start_calm(max_lag);
      EXPECT_LT(simulation.fail_over(10s), max_lag ? 400ms : 300ms) << "seed " << seed;
      EXPECT_FALSE(simulation.failed());
    }
  }
}

TEST(FailoverSimulation, AnOrdinaryFailoverTakesOneReadingUnderAMaximumLagAndOtherwiseNone) {
  for (const election::Rank max_lag : {election::Rank(), election::Rank(100)}) {
    for (const Incident cause :
         {Incident::quit, Incident::illness, Incident::kill, Incident::step_down}) {
      FailoverSimulation simulation(1, false);
      for (Replica& replica : simulation.replicas()) replica.read_time = 600ms;
      simulation.start_calm(max_lag, 10s);
      Replica& former = *simulation.leader();
      // A successor that has yet to receive the last writes would need another reading.
      former.takes_writes = false;
      simulation.advance(2s);
      former.is_retired = true;
      const std::string key = simulation.snapshot().queue.front().kv.key;
      if (cause == Incident::quit) former.process->quit();
      if (cause == Incident::illness) former.healthy = false;
      if (cause == Incident::kill) former.process->kill();
      if (cause == Incident::step_down) simulation.step_down();
      while (simulation.snapshot().is_head(key) && simulation.snapshot().ready)
        simulation.advance(1ms);
      simulation.advance(max_lag ? 1s : 250ms);
      EXPECT_TRUE(simulation.snapshot().ready) << "cause " << static_cast<int>(cause);
      EXPECT_FALSE(simulation.snapshot().is_head(key) || simulation.failed());
    }
  }
}

TEST(FailoverSimulation, AStaleCandidateWaitsOneTtlOrUntilItsDeadline) {
  for (const bool has_deadline : {false, true}) {
    FailoverSimulation simulation(1, false);
    simulation.start_calm(std::nullopt);
    simulation.stop_checking();
    Replica* former = simulation.leader();
    Replica& stale = simulation.replicas().at(former == &simulation.replicas().front() ? 1 : 0);
    for (Replica& replica : simulation.replicas()) {
      replica.process->kill();
      replica.is_retired = true;
      replica.takes_writes = false;
      replica.source = nullptr;
    }
    stale.position = 1;
    simulation.advance(6s);
    stale.timeout = has_deadline ? 1500ms : 0ms;
    stale.is_retired = false;
    stale.starts_at = {};
    simulation.advance(has_deadline ? 500ms : stale.config.ttl * 9 / 10);
    EXPECT_TRUE(simulation.snapshot().queue.empty());
    simulation.advance(1s);
    EXPECT_EQ(simulation.leader(), &stale);
  }
}

TEST(FailoverSimulation, AFollowHookThatHangsDelaysNoFailover) {
  const SeedRun run = [](std::uint64_t seed) {
    FailoverSimulation simulation(seed, false);
    for (Replica& replica : simulation.replicas()) replica.follow_time = 1h;
    simulation.start_calm(std::nullopt);
    if (simulation.fail_over(10s) > 1s) simulation.fail("a follow hook delays the failover");
    return simulation.report;
  };
  for (std::uint64_t seed = 1; seed <= 3; ++seed) EXPECT_TRUE(run(seed).violations.empty());
  expect_bugs_found(3, run,
                    {{PLANTED_BUG(runner, follow_outlasts_term), "delays", FoundBy::assertion}});
}

TEST(FailoverSimulation, AFollowHookThatRestartsTheServiceMakesNoLoop) {
  const SeedRun run = [](std::uint64_t seed) {
    FailoverSimulation simulation(seed, false);
    for (Replica& replica : simulation.replicas()) {
      replica.follow_time = simulation.world.between(0s, 3s);
      replica.restart_time = simulation.world.between(1s, 4s);
    }
    simulation.start_calm(std::nullopt);
    simulation.advance(20s);
    for (const Replica& replica : simulation.replicas()) {
      if (replica.follow_runs > 2) simulation.fail("the check and the follow hook make a loop");
    }
    if (simulation.snapshot().queue.size() != 3) simulation.fail("a follower stays unhealthy");
    return simulation.report;
  };
  for (std::uint64_t seed = 1; seed <= 5; ++seed) EXPECT_TRUE(run(seed).violations.empty());
  expect_bugs_found(5, run, {{PLANTED_BUG(runner, excuses_no_restart), "loop"}});
}

TEST(FailoverSimulation, AStaleFollowerThatBootsFirstWaitsForTheOthers) {
  const auto run = [](std::uint64_t seed) {
    FailoverSimulation simulation(seed, false);
    simulation.start_calm(std::nullopt, 12s);
    Replica& stale = *std::ranges::find(simulation.replicas(), false, &Replica::takes_writes);
    stale.stalled_until = Instant::max();
    simulation.advance(3s);
    for (Replica& replica : simulation.replicas()) FailoverSimulation::power_off(replica);
    simulation.advance(15s);
    FailoverSimulation::power_on(stale);
    if (simulation.await_leader(30s) >= 30s) simulation.fail("it waits for ever");
    return simulation.report;
  };
  for (std::uint64_t seed = 1; seed <= 5; ++seed) EXPECT_TRUE(run(seed).violations.empty());
  expect_bugs_found(
      20, run, {{PLANTED_BUG(failover, waits_for_nobody), "does not wait for a better candidate"}});
}

TEST(FailoverSimulation, AReadingCostsOneWriteAndNoRead) {
  for (const int candidates : {3, 8}) {
    FailoverSimulation simulation(1, false, candidates);
    simulation.start_calm(100, 8s);
    const std::int64_t revision = simulation.snapshot().revision;
    const std::int64_t history_revision = simulation.snapshot().history_revision;
    simulation.server.traffic = {};
    simulation.advance(10s);
    EXPECT_LE(simulation.snapshot().revision - revision, candidates * 11);
    EXPECT_EQ(simulation.snapshot().history_revision, history_revision);
    EXPECT_EQ(simulation.server.traffic.gets, 0);
  }
}

TEST(FailoverSimulation, AFullStoreBlocksNoPromotionWithoutAMaximumLag) {
  FailoverSimulation simulation(1, false);
  simulation.start_calm(std::nullopt);
  // The followers begin anew and fall behind, so that they wait for the leader that has left.
  for (Replica& replica : simulation.replicas()) {
    if (&replica == simulation.leader()) continue;
    replica.process->quit();
    simulation.advance(200ms);
    replica.starts_at = {};
  }
  simulation.advance(500ms);
  for (Replica& replica : simulation.replicas()) replica.position += replica.takes_writes ? 50 : 0;
  for (Replica& replica : simulation.replicas()) replica.source = nullptr;
  simulation.advance(1s);
  simulation.server.store().set_full(true);
  const Duration took = simulation.fail_over(10s);
  EXPECT_GT(took, 300ms);
  EXPECT_LT(took, 5s);
}

TEST(FailoverSimulation, ForgetsOldTermsAndACandidateThatMissedThemAll) {
  FailoverSimulation simulation(1, false);
  simulation.start_calm(std::nullopt);
  simulation.fail_over(10s);
  for (int term = 2; term <= 22; ++term) {
    simulation.advance(1s);
    const election::History& history = simulation.snapshot().history;
    ASSERT_EQ(std::ssize(history.terms), std::min(term, 20));
    EXPECT_EQ(history.terms.rbegin()[1].reason, term == 2 ? "quit" : "hand-over");
    EXPECT_TRUE(history.terms.rbegin()[1].demoted);
    EXPECT_EQ(std::ssize(simulation.snapshot().records), term <= 20 ? 3 : 2) << "term " << term;
    simulation.step_down();
  }
}

TEST(FailoverSimulation, ALeaderThatLostItsDataInAPauseIsNotPromotedAgain) {
  FailoverSimulation simulation(1, false);
  simulation.start_calm(15);
  simulation.set_paused(true);
  Replica* former = simulation.leader();
  former->takes_writes = false;
  simulation.advance(1s);
  former->position = 0;
  simulation.set_paused(false);
  simulation.advance(8s);
  ASSERT_NE(simulation.leader(), nullptr);
  EXPECT_NE(simulation.leader(), former);
  EXPECT_EQ(former->source, simulation.leader());
}

TEST(FailoverSimulation, OneLeaderRemainsIfAnotherIsElectedBeforeAPauseIsWrittenBack) {
  for (const bool is_foreign : {false, true}) {
    FailoverSimulation simulation(1, false);
    simulation.start_calm(15);
    simulation.stop_checking();
    simulation.set_paused(true);
    simulation.advance(1s);
    Replica* paused = simulation.leader();
    for (Replica& replica : simulation.replicas()) {
      &replica == paused ? replica.process->client().cut_off(6s) : replica.process->kill();
      replica.starts_at = {};
    }
    simulation.wipe();
    if (is_foreign) simulation.add_foreigner(60s);
    simulation.advance(5s);
    const auto writers = [&] {
      return std::ranges::count(simulation.replicas(), true, &Replica::takes_writes);
    };
    ASSERT_EQ(writers(), is_foreign ? 1 : 2);
    simulation.advance(8s);
    EXPECT_EQ(writers(), is_foreign ? 0 : 1);
    if (is_foreign) continue;
    simulation.set_paused(false);
    simulation.advance(2s);
    for (const Replica& replica : simulation.replicas()) {
      EXPECT_EQ(replica.source, &replica == paused ? nullptr : paused);
    }
  }
}

TEST(FailoverSimulation, TheGuardianHasADeadlineBeforeAPausedKeyIsTakenBack) {
  const SeedRun run = [](std::uint64_t seed) {
    FailoverSimulation simulation(seed, false);
    simulation.start_calm(std::nullopt);
    simulation.set_paused(true);
    const ReplicaProcess& process = *simulation.leader()->process;
    EXPECT_FALSE(process.is_guarded());
    simulation.set_paused(false, 0s);
    for (int step = 0; step < 10000 && simulation.snapshot().history.pause; ++step) {
      simulation.advance(100us);
    }
    EXPECT_FALSE(simulation.snapshot().history.pause);
    if (!process.is_guarded()) simulation.fail("the key can expire without a demotion");
    return simulation.report;
  };
  expect_rule_holds(
      run, {{PLANTED_BUG(failover, resumes_unguarded), "without a demotion", FoundBy::assertion}});
}

TEST(FailoverRules, AGuardedServiceIsDemotedAtItsDeadlineOrWhenItsCandidateDies) {
  using runner::HookAction;
  const Instant start = Instant{} + 1h;
  const std::vector<HookAction> demotes = {{.job = runner::HookJob::demote}};
  for (const bool dies : {false, true}) {
    for (const bool stays_paused : {false, true}) {
      runner::HookMachine hooks({.ttl = 10s, .timeout = 1min, .demotion_timeout = 1min});
      hooks.on_order(start, {.kind = election::Order::Kind::guard, .valid_until = start + 10s});
      if (stays_paused) hooks.on_order(start, {.kind = election::Order::Kind::pause});
      EXPECT_EQ(hooks.take_actions().at(0).report, election::Report::guarded);
      dies ? hooks.abandon(start + 1s) : hooks.on_timer(start + 8500ms);
      EXPECT_EQ(hooks.take_actions(), stays_paused ? std::vector<HookAction>() : demotes);
    }
  }
}

TEST(FailoverSimulation, ANamesakeOnAnotherMachineDemotesOnlyItsOwnService) {
  for (std::uint64_t seed = 1; seed <= 3; ++seed) {
    FailoverSimulation simulation(seed, false);
    simulation.start_calm(std::nullopt);
    simulation.stop_checking();
    Replica& leader = *simulation.leader();
    Replica& namesake = simulation.replica_at(1);
    const election::TermId term = simulation.snapshot().queue.front().term();
    const LeaseId lease = simulation.snapshot().queue.front().kv.lease;
    namesake.process->kill();
    namesake.config = leader.config;
    namesake.config.is_absent_here = [](std::int64_t) { return true; };
    namesake.config.runs_on = "another machine";
    namesake.config.is_gone = nullptr;
    namesake.takes_writes = true;
    simulation.advance(15s);
    for (int pauses = 0; pauses < 3; ++pauses) {
      EXPECT_TRUE(leader.takes_writes);
      EXPECT_FALSE(namesake.takes_writes);
      EXPECT_EQ(simulation.snapshot().queue.front().kv.lease, lease);
      const election::Term* recorded = simulation.snapshot().history.find(term);
      ASSERT_NE(recorded, nullptr);
      EXPECT_FALSE(recorded->has_ended() || recorded->demoted);
      simulation.set_paused(true);
      simulation.set_paused(false);
    }
  }
}

TEST(FailoverSimulation, ForceOverridesTheMaximumLagAndSetsANewMark) {
  const SeedRun run = [](std::uint64_t seed) {
    FailoverSimulation simulation(seed, false);
    simulation.start_calm(15);
    simulation.stop_checking();
    const Replica& chosen = simulation.replica_at(2);
    for (Replica& replica : simulation.replicas()) replica.source = nullptr;
    simulation.advance(8s);
    simulation.fail_over(2s);
    EXPECT_EQ(simulation.leader(), nullptr);
    const election::Rank mark = simulation.snapshot().history.leader_position();
    simulation.force_to_lead(chosen);
    simulation.advance(2s);
    if (simulation.leader() != &chosen) simulation.fail("the forced candidate does not lead");
    if (simulation.snapshot().history.leader_position() >= mark)
      simulation.fail("the old mark stays");
    return simulation.report;
  };
  expect_rule_holds(run, {{PLANTED_BUG(failover, ignores_force), "does not lead"}});
}

TEST(FailoverSimulation, ALeaderStepsDownForTheBestOtherCandidate) {
  const SeedRun run = [](std::uint64_t seed) {
    FailoverSimulation simulation(seed, false);
    simulation.start_calm(std::nullopt);
    simulation.replica_at(1).source = nullptr;
    const Replica& best = simulation.replica_at(2);
    simulation.advance(3s);
    simulation.step_down();
    simulation.advance(2s);
    if (simulation.leader() != &best) simulation.fail("the best candidate does not lead");
    return simulation.report;
  };
  expect_rule_holds(run, {{PLANTED_BUG(failover, steps_down_to_next), "does not lead"}});
}

TEST(FailoverSimulation, RemembersFiftyAbsentCandidatesAndTheLastLeader) {
  const SeedRun run = [](std::uint64_t seed) {
    FailoverSimulation simulation(seed, false);
    simulation.start_calm(std::nullopt);
    Replica& last = *simulation.leader();
    for (Replica& replica : simulation.replicas()) replica.healthy = &replica == &last;
    simulation.advance(2s);
    last.is_retired = true;
    last.process->kill();
    simulation.advance(200ms);
    // The last leader's record is now the oldest of all.
    for (int i = 0; i < 55; ++i) simulation.remember_absentee("absent-" + std::to_string(i));
    simulation.advance(6s);
    const auto& records = simulation.snapshot().records;
    if (!records.contains(election::candidate_id(last.config.value, last.config.process.host))) {
      simulation.fail("the last leader is forgotten");
    }
    if (records.size() != 3 + 50 || records.contains("absent-4")) {
      simulation.fail("others than the newest 50 absentees are remembered");
    }
    return simulation.report;
  };
  expect_rule_holds(run, {{PLANTED_BUG(failover, prunes_last_leader), "last leader"},
                          {PLANTED_BUG(failover, keeps_all_records), "newest 50"}});
}

TEST(FailoverSimulation, ARunningFollowHookBreaksATie) {
  const SeedRun run = [](std::uint64_t seed) {
    FailoverSimulation simulation(seed, false);
    simulation.start_calm(std::nullopt);
    Replica& busy = simulation.replica_at(1);
    Replica& ready = simulation.replica_at(2);
    busy.follow_time = 1h;
    // A follower that recovers runs its hook again, and goes to the end of the queue.
    for (Replica* replica : {&busy, &ready}) {
      for (const bool healthy : {false, true}) {
        replica->healthy = healthy;
        simulation.advance(2s);
      }
    }
    busy.source = ready.source = nullptr;
    busy.position = ready.position;
    simulation.advance(2s);
    EXPECT_EQ(&simulation.replica_at(1), &busy);
    simulation.fail_over(2s);
    if (simulation.leader() != &ready) simulation.fail("the busy follower wins the tie");
    return simulation.report;
  };
  expect_rule_holds(run, {{PLANTED_BUG(failover, ignores_running_follow_hook), "wins the tie"}});
}

TEST(FailoverRules, TermsOfOtherReleasesKeepTheMarkAndTheirLeaderInSync) {
  election::History history;
  for (election::TermId id = 2; id < 30; ++id) {
    election::Term& term = history.terms.emplace_back();
    term.id = term.ended_ms = id;
    term.promoted = true;
    term.leader = "a";
    term.host = "host-a";
  }
  history.terms.front().position = 1000;
  history.trim();
  EXPECT_EQ(history.leader_position(), 1000);
  election::Entry entry{.process = {.label = "a", .host = "host-a"},
                        .settings = {.must_follow = true},
                        .candidate = "1"};
  EXPECT_TRUE(election::is_in_sync(history, entry));
  entry.process.host = "host-b";
  EXPECT_FALSE(election::is_in_sync(history, entry));
}

TEST(FailoverSimulation, FindsEachPlantedBug) {
  // Runs with the incidents that matter find a bug in a tenth of the time.
  const auto under = [](const std::vector<Incident>& incidents) {
    return [incidents](std::uint64_t seed) {
      FailoverSimulation simulation(seed, false);
      simulation.limit_to(incidents);
      return simulation.run(false);
    };
  };
  expect_bugs_found(200, under({Incident::stall, Incident::illness}),
                    {{PLANTED_BUG(failover, everybody_is_in_sync), "out of sync"},
                     {PLANTED_BUG(failover, ignores_max_lag), "too far behind"},
                     {PLANTED_BUG(failover, chooses_by_old_positions), "by an old position"},
                     {PLANTED_BUG(failover, failed_follower_is_in_sync), "out of sync"},
                     {PLANTED_BUG(failover, preempts_out_of_sync), "preempts before it is in sync"},
                     {PLANTED_BUG(failover, never_lead_leads), "must never lead"}});
  expect_bugs_found(200, under({Incident::step_down}),
                    {{PLANTED_BUG(failover, hands_over_at_once), "loses data"}});
  expect_bugs_found(
      200, under({Incident::stall, Incident::stall, Incident::stall, Incident::cold_start}),
      {{PLANTED_BUG(failover, forgets_predecessors_term), "predecessor's demotion"}});
  expect_bugs_found(200, under({Incident::maintenance, Incident::cold_start}),
                    {{PLANTED_BUG(failover, promotes_in_pause), "promoted in a pause"},
                     {PLANTED_BUG(failover, resumes_without_leader), "has no process"},
                     {PLANTED_BUG(runner, keeps_deadline_in_pause), "demoted in a pause"}});
  expect_bugs_found(200, under({Incident::maintenance, Incident::wipe}),
                    {{PLANTED_BUG(failover, trusts_wiped_store), "in a pause"}});
}

}  // namespace
}  // namespace conclave::sim
