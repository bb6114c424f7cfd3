// A leader that acknowledges writes without its replicas, by --go-alone or by a wrong setting.

#include <cstdint>
#include <string>

#include <gtest/gtest.h>

#include "planted_bugs.h"
#include "tests/sim/election/failover_simulation.h"
#include "tests/sim/recipes/seeds.h"

namespace conclave::sim {
namespace {

SimReport run_going_alone(std::uint64_t seed, bool traces, bool settles) {
  const int machines = seed % 4 == 0 ? 4 : 2 + static_cast<int>(seed % 2);
  FailoverSimulation simulation(seed, traces, machines);
  simulation.use_copies(seed % 8 == 0 ? 3 : 2);
  simulation.allow_going_alone();
  return simulation.run(settles);
}

TEST(AloneSimulation, HoldsUnderFaults) {
  const bool traces = is_replay();
  expect_no_violation(30, [&](std::uint64_t seed) { return run_going_alone(seed, traces, true); },
                      {"terms", "hand-overs", "leaders gone alone", "power cuts"});
}

TEST(AloneSimulation, FindsEachPlantedBug) {
  expect_bugs_found(100, [](std::uint64_t seed) { return run_going_alone(seed, false, false); },
                    {{PLANTED_BUG(failover, ignores_unreplicated_writes), "write is lost"},
                     {PLANTED_BUG(failover, goes_alone_unrecorded), "before the store knows"}});
}

// The leader a, its replica b, and perhaps more replicas, with --copies 2.
struct Site {
  Site(std::uint64_t seed, int machines) : simulation(seed, is_replay(), machines) {
    simulation.use_copies(2);
    simulation.allow_going_alone();
    simulation.start_calm(election::kAnyLag, 8s);
    a = simulation.leader();
    b = &simulation.replica_at(1);
  }

  void power_replicas(bool is_on) {
    for (Replica& replica : simulation.replicas()) {
      if (&replica == a) continue;
      is_on ? FailoverSimulation::power_on(replica) : FailoverSimulation::power_off(replica);
    }
  }
  // Unlike EXPECT_TRUE, this lets a planted bug be found.
  void expect(bool holds, const std::string& violation) {
    if (!holds && !simulation.failed()) simulation.fail(violation);
  }
  void go_alone() {
    const std::string error = simulation.try_go_alone();
    expect(error.empty(), error);
  }
  const election::Entry& record_of(const Replica& replica) const {
    return simulation.snapshot().records.at(
        election::candidate_id(replica.config.value, replica.config.process.host));
  }
  bool is_back_to_normal(const Replica& leader) const {
    return !leader.is_lowered && !simulation.snapshot().alone &&
           !record_of(leader).alone.has_unreplicated_writes;
  }
  void reboot_while_writing(Replica& replica) {
    FailoverSimulation::power_off(replica);
    for (int i = 0; i < 10; ++i) expect(simulation.accepts_writes(), "writes wait in the reboot");
    FailoverSimulation::power_on(replica);
    simulation.advance(12s);
  }

  FailoverSimulation simulation;
  Replica* a;
  Replica* b;
};

TEST(AloneSimulation, NoReplicaLeadsHoweverTheSettingWasChanged) {
  enum class Way : std::uint8_t { command, by_hand, by_hand_with_old_hooks };
  for (const Way way : {Way::command, Way::by_hand, Way::by_hand_with_old_hooks}) {
    const SeedRun run = [way](std::uint64_t seed) {
      Site site(seed, 3);
      site.power_replicas(false);
      if (way == Way::command) site.go_alone();
      site.a->is_misconfigured = way != Way::command;
      if (way == Way::by_hand_with_old_hooks) {
        site.a->reports_copies = false;
        site.a->notes = {.is_last_resort = true};
      }
      site.simulation.advance(3s);
      FailoverSimulation::power_off(*site.a);
      site.power_replicas(true);
      site.simulation.advance(20s);
      site.expect(site.record_of(*site.b).reason == election::Reason::may_lack_writes, "no reason");
      FailoverSimulation::power_on(*site.a);
      site.simulation.await_leader(10s);
      site.expect(site.simulation.leader() == site.a, "the former leader does not lead");
      return site.simulation.report;
    };
    expect_rule_holds(run, {{PLANTED_BUG(failover, ignores_unreplicated_writes), "write is lost"}});
  }
}

TEST(AloneSimulation, WritesStayUnreplicatedThroughARestartWithTheRightSetting) {
  const SeedRun run = [](std::uint64_t seed) {
    Site site(seed, 2);
    site.b->stalled_until = Instant::max();
    site.a->is_misconfigured = true;
    site.simulation.advance(3s);
    site.a->is_misconfigured = false;
    site.simulation.advance(3s);
    FailoverSimulation::power_off(*site.a);
    site.simulation.advance(6s);
    FailoverSimulation::power_on(*site.a);
    site.simulation.await_leader(10s);
    site.expect(site.simulation.leader() == site.a, "the former leader does not lead");
    site.simulation.advance(3s);
    FailoverSimulation::power_off(*site.a);
    site.simulation.advance(15s);
    return site.simulation.report;
  };
  expect_rule_holds(run,
                    {{PLANTED_BUG(failover, restart_forgets_unreplicated_writes), "write is lost"},
                     {PLANTED_BUG(failover, setting_ends_unreplicated_writes), "write is lost"}});
}

TEST(AloneSimulation, ALeaderThatCrashesAloneGoesOnAloneWithoutAnOperator) {
  const SeedRun run = [](std::uint64_t seed) {
    Site site(seed, 3);
    site.power_replicas(false);
    site.go_alone();
    site.expect(site.simulation.accepts_writes(), "writes wait after the command");
    FailoverSimulation::power_off(*site.a);
    site.simulation.advance(6s);
    FailoverSimulation::power_on(*site.a);
    site.simulation.advance(10s);
    site.expect(site.simulation.accepts_writes(), "writes wait after the restart");
    site.power_replicas(true);
    site.simulation.advance(12s);
    site.expect(site.is_back_to_normal(*site.a), "it does not end");
    FailoverSimulation::power_off(*site.a);
    site.simulation.advance(10s);
    site.expect(site.simulation.accepts_writes(), "there is no failover afterwards");
    return site.simulation.report;
  };
  expect_rule_holds(run,
                    {{PLANTED_BUG(failover, lone_leader_awaits_replicas), "after the restart"}});
}

TEST(AloneSimulation, NobodyLeadsIfTheLoneLeaderComesBackWithLessData) {
  Site site(1, 2);
  site.simulation.stop_checking();
  site.power_replicas(false);
  site.go_alone();
  site.simulation.advance(3s);
  site.a->takes_writes = false;
  site.simulation.advance(3s);
  FailoverSimulation::power_off(*site.a);
  site.simulation.advance(6s);
  ASSERT_GT(site.a->log.size(), site.b->log.size() + 1);
  site.a->log.pop_back();
  FailoverSimulation::power_on(*site.a);
  site.simulation.advance(20s);
  EXPECT_EQ(site.simulation.leader(), nullptr);
  EXPECT_FALSE(site.simulation.failed());
}

TEST(AloneSimulation, ItGoesOnWhileOnlyAReplicaThatCannotAcknowledgeHasCaughtUp) {
  const SeedRun run = [](std::uint64_t seed) {
    Site site(seed, 2);
    site.a->notes.counts_acknowledgers = true;
    site.go_alone();
    site.reboot_while_writing(*site.b);
    site.expect(site.a->is_lowered, "it ends too early");
    site.expect(site.record_of(*site.a).wait_text.ends_with("can acknowledge writes"),
                "it gives no reason");
    site.a->notes.acknowledgers = 1;
    site.simulation.advance(10s);
    site.expect(site.is_back_to_normal(*site.a), "it does not end");
    return site.simulation.report;
  };
  expect_rule_holds(run, {{PLANTED_BUG(failover, alone_ends_without_acknowledger), "too early"}});
}

TEST(AloneSimulation, AReplicaRemembersUnreplicatedWritesThroughARestoreWithinTheTerm) {
  const SeedRun run = [](std::uint64_t seed) {
    Site site(seed, 2);
    site.simulation.stop_checking();
    site.simulation.back_up();
    site.b->stalled_until = Instant::max();
    site.go_alone();
    site.simulation.advance(3s);
    FailoverSimulation::power_off(*site.a);
    site.simulation.restore();
    site.simulation.advance(30s);
    site.expect(site.record_of(*site.b).reason == election::Reason::may_lack_writes, "no reason");
    FailoverSimulation::power_on(*site.a);
    site.simulation.await_leader(15s);
    site.expect(site.simulation.leader() == site.a, "the former leader does not lead");
    return site.simulation.report;
  };
  expect_rule_holds(run,
                    {{PLANTED_BUG(failover, restore_hides_unreplicated_writes), "write is lost"}});
}

TEST(AloneSimulation, ASiteOfTwoRebootsBothMachinesWhileWritesGoOn) {
  const SeedRun run = [](std::uint64_t seed) {
    Site site(seed, 2);
    site.go_alone();
    site.simulation.advance(20s);
    site.reboot_while_writing(*site.b);
    site.expect(site.is_back_to_normal(*site.a), "it does not end after the first reboot");
    site.expect(site.simulation.try_step_down().empty(), "the leader does not step down");
    site.go_alone();
    site.simulation.advance(20s);
    site.reboot_while_writing(*site.a);
    site.expect(site.is_back_to_normal(*site.b), "it does not end after the second reboot");
    return site.simulation.report;
  };
  expect_rule_holds(run, {{PLANTED_BUG(failover, alone_ends_before_departure), "writes wait"}});
}

TEST(AloneSimulation, ItEndsAfterAQuarterOfAnHourIfTheReplicaStays) {
  Site site(1, 2);
  site.go_alone();
  site.simulation.advance(14min + 5s);
  EXPECT_TRUE(site.a->is_lowered);
  EXPECT_EQ(site.record_of(*site.a).wait_text, "it waits up to 1 min for a replica to go down");
  site.simulation.advance(70s);
  EXPECT_TRUE(site.is_back_to_normal(*site.a));
  EXPECT_FALSE(site.simulation.failed());
}

TEST(AloneSimulation, ItOutlastsAPauseAndLapsesWithAHandOver) {
  const SeedRun run = [](std::uint64_t seed) {
    Site site(seed, 2);
    site.go_alone();
    site.simulation.set_paused(true, 3s);
    site.expect(site.simulation.try_go_alone().find("paused") != std::string::npos, "not refused");
    site.simulation.set_paused(false, 5s);
    site.expect(site.a->is_lowered, "it ends with the pause");
    site.a->follow_time = 5s;
    site.expect(site.simulation.try_step_down().empty(), "the leader does not step down");
    site.simulation.advance(2s);
    site.expect(site.is_back_to_normal(*site.b), "the successor goes on alone");
    return site.simulation.report;
  };
  expect_rule_holds(run, {{PLANTED_BUG(failover, successor_goes_alone), "successor goes on"}});
}

// Turns the machine into one that runs `conclave elect NAME VALUE`, and nothing else.
void strip_of_service(Replica& replica) {
  replica.config = {.name = kElectionName,
                    .value = replica.config.value,
                    .process = replica.config.process,
                    .lifetime = election::Lifetime::many_terms,
                    .has_no_service = true};
}

TEST(BystanderSimulation, ACandidateWithoutAServiceDoesNotWinAFailover) {
  const SeedRun run = [](std::uint64_t seed) {
    FailoverSimulation simulation(seed, is_replay(), 4);
    simulation.use_copies(2);
    Replica& bystander = simulation.replicas().back();
    bystander.is_retired = true;
    simulation.start_calm(election::kAnyLag, 8s);
    strip_of_service(bystander);
    bystander.is_retired = false;
    simulation.advance(3s);
    const bool says_why =
        simulation.snapshot().ineligible.size() == 1 &&
        simulation.snapshot().ineligible[0].reason == election::Reason::no_service;
    FailoverSimulation::power_off(*simulation.leader());
    simulation.advance(10s);
    if (!simulation.accepts_writes() || !says_why) simulation.fail("the bystander takes part");
    return simulation.report;
  };
  expect_rule_holds(run, {{PLANTED_BUG(failover, bystander_leads)}});
}

TEST(BystanderSimulation, AnElectionCanMoveToHooksOneMachineAtATime) {
  FailoverSimulation simulation(1, is_replay(), 3);
  simulation.stop_checking();
  for (Replica& replica : simulation.replicas()) replica.is_retired = true;
  simulation.start_calm(std::nullopt, 1s);
  Replica& first = simulation.replicas()[0];
  Replica& second = simulation.replicas()[1];
  Replica& with_hooks = simulation.replicas()[2];
  strip_of_service(first);
  strip_of_service(second);
  for (Replica* replica : {&first, &second, &with_hooks}) {
    replica->is_retired = false;
    simulation.advance(5s);
  }
  EXPECT_EQ(simulation.leader(), &first);
  with_hooks.healthy = false;
  simulation.advance(5s);
  simulation.fail_over(5s);
  EXPECT_EQ(simulation.leader(), &second);
}

}  // namespace
}  // namespace conclave::sim
