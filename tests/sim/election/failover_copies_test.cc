// --copies: no acknowledged write is lost.

#include <algorithm>
#include <cstdint>
#include <string>

#include <gtest/gtest.h>

#include "planted_bugs.h"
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
                    {{PLANTED_BUG(failover, needs_one_report_less), "write is lost"},
                     {PLANTED_BUG(failover, reports_attached), "write is lost"},
                     {PLANTED_BUG(failover, follows_unrecorded), "unrecorded upstream"},
                     {PLANTED_BUG(failover, forgets_former_upstream), "unrecorded upstream"}});
}

// The leader a has two replicas, and only b has acknowledged the last writes.
struct LaggingReplica {
  explicit LaggingReplica(std::uint64_t seed, bool c_has_flags = true) : simulation(seed, false) {
    simulation.use_copies(2);
    simulation.start_calm(election::kAnyLag, 8s);
    a = simulation.leader();
    b = &simulation.replica_at(1);
    c = &simulation.replica_at(2);
    if (!c_has_flags) {
      FailoverSimulation::power_off(*c);
      c->config.copies = 0;
      c->config.max_lag.reset();
      FailoverSimulation::power_on(*c);
      simulation.advance(20s);
    }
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
  expect_rule_holds(run, {{PLANTED_BUG(failover, needs_one_report_less), "write is lost"}});
}

TEST(CopiesSimulation, AStaleReplicaWithoutTheFlagDoesNotOvertakeOneThatHasIt) {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    LaggingReplica site(seed, false);
    FailoverSimulation::power_off(*site.a);
    site.simulation.await_leader(20s);
    EXPECT_EQ(site.simulation.leader(), site.b) << "seed " << seed;
    EXPECT_FALSE(site.simulation.failed()) << site.simulation.report.violations.at(0);
  }
}

// Restarts c with other flags than the leader's --copies 2, and lets it fall behind.
void give_other_copies(LaggingReplica& site, std::int64_t copies) {
  Replica& c = *site.c;
  FailoverSimulation::power_off(c);
  c.config.copies = copies;
  if (copies == 0) c.config.max_lag.reset();
  c.config.heir = {.can_detach = true, .given = {{copies, c.config.max_lag}}};
  FailoverSimulation::power_on(c);
  site.simulation.advance(20s);
  c.stalled_until = site.simulation.world.now() + 4s;
  site.simulation.advance(2s);
}

TEST(CopiesSimulation, OneCandidatesFlagDoesNotOverruleTheLeaders) {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    LaggingReplica site(seed);
    give_other_copies(site, seed % 2 == 0 ? 0 : 3);
    FailoverSimulation::power_off(*site.a);
    FailoverSimulation::power_off(*site.b);
    site.simulation.advance(30s);
    ASSERT_FALSE(site.simulation.failed()) << site.simulation.report.violations.at(0);
    FailoverSimulation::power_on(*site.b);
    site.simulation.await_leader(10s);
    EXPECT_EQ(site.simulation.leader(), site.b) << "seed " << seed;
  }
}

TEST(CopiesSimulation, ACandidatesOwnFlagHoldsOnceItLeads) {
  LaggingReplica site(1);
  give_other_copies(site, 0);
  site.simulation.advance(5s);
  site.simulation.hand_over_to(*site.c);
  site.simulation.advance(3s);
  EXPECT_EQ(site.simulation.leader(), site.c);
  EXPECT_EQ(site.simulation.snapshot().queue.at(0).entry.value().copies, 0);
  EXPECT_FALSE(site.simulation.failed());
}

TEST(CopiesSimulation, NobodyTakesOverWhileAReplicaWithoutACandidateAcknowledges) {
  for (const bool has_left : {false, true}) {
    LaggingReplica site(1);
    site.a->notes.acknowledgers = 3;
    site.simulation.advance(5s);
    if (has_left) site.a->notes.acknowledgers = 2;
    site.simulation.advance(10s);
    FailoverSimulation::power_off(*site.a);
    site.simulation.advance(20s);
    EXPECT_EQ(site.simulation.leader() == site.b || site.simulation.leader() == site.c, has_left);
    EXPECT_FALSE(site.simulation.failed());
  }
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
  expect_rule_holds(run, {{PLANTED_BUG(failover, counts_lost_copy), "write is lost"}});
}

// The last resort b is elected, because only b has the last writes. Then c catches up.
void elect_last_resort(LaggingReplica& site) {
  site.b->notes.is_last_resort = true;
  FailoverSimulation::power_off(*site.a);
  site.simulation.await_leader(10s);
  EXPECT_EQ(site.simulation.leader(), site.b);
  site.c->stalled_until = {};
  site.simulation.advance(10s);
}

TEST(CopiesSimulation, ALastResortLeadsForItsDataAndThenHandsOver) {
  for (const bool reports_copies : {true, false}) {
    LaggingReplica site(1);
    site.b->reports_copies = reports_copies;
    elect_last_resort(site);
    EXPECT_EQ(site.simulation.leader(), site.c);
    EXPECT_FALSE(site.simulation.failed());
  }
}

TEST(CopiesSimulation, ALastResortWithTooFewCopiesIsNotMoved) {
  const SeedRun run = [](std::uint64_t seed) {
    LaggingReplica site(seed);
    site.b->is_misconfigured = site.b->reports_copies = true;
    elect_last_resort(site);
    if (site.simulation.leader() != site.b) site.simulation.fail("the leader is moved");
    return site.simulation.report;
  };
  expect_rule_holds(run, {{PLANTED_BUG(failover, moves_lone_leader), "is moved"}});
}

TEST(CopiesSimulation, ALeaderThatBecomesALastResortStaysAndCanBeReplaced) {
  LaggingReplica site(1);
  site.a->reports_copies = true;
  site.a->notes = {.warnings = {"the link to the other site is slow"}, .is_last_resort = true};
  site.simulation.advance(10s);
  EXPECT_EQ(site.simulation.leader(), site.a);
  FailoverSimulation::power_off(*site.a);
  site.simulation.await_leader(10s);
  EXPECT_NE(site.simulation.leader(), nullptr);
  EXPECT_FALSE(site.simulation.failed());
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

// The leader a and its replicas have the same data. The TTL is long, so that a wait for it shows.
struct IdleSite {
  IdleSite(std::uint64_t seed, int machines) : simulation(seed, is_replay(), machines) {
    simulation.set_ttl(10s);
    simulation.use_copies(2);
    simulation.start_calm(election::kAnyLag, 20s);
    a = simulation.leader();
    b = &simulation.replica_at(1);
    c = &simulation.replica_at(2);
  }

  void stop_writing() {
    a->takes_writes = false;
    simulation.advance(3s);
  }
  void expect_prompt_leader(const Replica* wanted) {
    if (simulation.await_leader(1min) > 4s) simulation.fail("the election waits");
    if (simulation.leader() != wanted) simulation.fail("a wrong leader");
  }

  FailoverSimulation simulation;
  Replica* a;
  Replica* b;
  Replica* c;
};

TEST(CopiesSimulation, NobodyWaitsForABetterCandidateThatMayLackWrites) {
  const SeedRun run = [](std::uint64_t seed) {
    IdleSite site(seed, 4);
    site.stop_writing();
    FailoverSimulation::power_off(site.simulation.replica_at(3));
    FailoverSimulation::power_off(*site.c);
    site.simulation.advance(12s);
    site.a->is_retired = true;
    site.a->process->quit();
    site.simulation.advance(3s);
    site.a->notes.is_last_resort = true;  // which makes b the better one
    FailoverSimulation::power_on(*site.a);
    site.expect_prompt_leader(site.a);
    return site.simulation.report;
  };
  expect_rule_holds(run, {{PLANTED_BUG(failover, awaits_blocked_candidate), "waits"}});
}

TEST(CopiesSimulation, NobodyWaitsLongForAReportThatIsNotNeeded) {
  const SeedRun run = [](std::uint64_t seed) {
    IdleSite site(seed, 3);
    site.stop_writing();
    site.c->read_time = 1h;
    site.a->is_retired = true;
    site.a->process->quit();
    site.expect_prompt_leader(site.b);
    return site.simulation.report;
  };
  expect_rule_holds(run, {{PLANTED_BUG(failover, awaits_needless_report), "waits"}});
}

TEST(CopiesSimulation, TheWaitForTheLastLeadersPositionCountsFromTheEndOfItsTerm) {
  const SeedRun run = [](std::uint64_t seed) {
    IdleSite site(seed, 3);
    FailoverSimulation::power_off(*site.c);
    site.c->stalled_until = Instant::max();
    site.simulation.advance(12s);
    site.a->read_time = 1h;
    site.a->healthy = false;
    site.simulation.advance(20s);
    FailoverSimulation::power_on(*site.c);
    site.expect_prompt_leader(site.b);
    return site.simulation.report;
  };
  expect_rule_holds(run, {{PLANTED_BUG(failover, wait_restarts_with_turn), "waits"}});
}

TEST(CopiesSimulation, AWaitForAHangingReadingOrADeadCandidateIsLogged) {
  IdleSite site(1, 3);
  site.stop_writing();
  site.c->read_time = 1h;
  site.b->read_time = 1h;
  site.a->healthy = false;
  site.simulation.advance(9s);
  EXPECT_NE(site.b->remarks.find("it has yet to detach"), std::string::npos) << site.b->remarks;

  IdleSite other(1, 3);
  other.stop_writing();
  other.a->read_time = 1h;  // so the first candidate waits for a's position
  other.a->healthy = false;
  other.simulation.advance(5s);
  const Replica& second = other.simulation.replica_at(1);
  FailoverSimulation::power_off(other.simulation.replica_at(0));
  other.simulation.advance(4s);
  EXPECT_NE(second.remarks.find("is first in the queue"), std::string::npos) << second.remarks;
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
  expect_rule_holds(run, {{PLANTED_BUG(failover, last_term_always_decides), "nobody leads"}});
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
  expect_rule_holds(run, {{PLANTED_BUG(failover, ignores_unnoticed_promotion), "write is lost"}});
}

}  // namespace
}  // namespace conclave::sim
