#include "conclave/rollout/rules/other_plans.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/rollout/rules/capacity.h"

namespace conclave::rollout {
namespace {

// The waiting plan had its last command at revision 5.
bool waits_for(OtherRun run, const std::string& version, const char* mode, int minute = 0) {
  const Snapshot snapshot{.plan = StoredPlan{.terms = {.version = version}}, .plan_revision = 5};
  const GroupSurvey survey{.own_runs = {std::move(run)}, .reboot_mode = mode};
  return host_obstacle(snapshot, survey, minute * 60'000LL).has_value();
}

OtherRun other_run(const std::string& version, const char* mode, const char* phase) {
  return {{.version = version, .reboot_mode = mode}, {.kind = phase}, 9};
}

KeyValue instance_at(const std::string& service, const std::string& host) {
  return {.key = registry::instance_key(service, host), .value = "address=" + host + ":80\n"};
}

TEST(OtherPlans, TwoRunsTakeTurnsOnlyIfOneMayReboot) {
  for (const char* phase : {"", "draining", "working", "checking", "returning"}) {
    SCOPED_TRACE(phase);
    EXPECT_FALSE(waits_for(other_run("1", kNeverReboots, phase), "2", kNeverReboots));
    EXPECT_FALSE(waits_for(other_run("", kNeverReboots, phase), "2", kNeverReboots));
    for (const char* mode : {kAlwaysReboots, kRebootsIfNeeded}) {
      for (const char* version : {"", "2"}) {
        EXPECT_TRUE(waits_for(other_run("1", kNeverReboots, phase), version, mode));
        EXPECT_TRUE(waits_for(other_run(version, mode, phase), "1", kNeverReboots));
      }
    }
  }
}

TEST(OtherPlans, OnlyAStandingPermitOfAnEarlierReleaseIsTakenForAReboot) {
  EXPECT_TRUE(waits_for(other_run("", "", "working"), "2", kNeverReboots));
  EXPECT_FALSE(waits_for(other_run("1", "", "working"), "2", kNeverReboots));
  EXPECT_TRUE(waits_for(other_run("1", "", "working"), "", kAlwaysReboots));
}

TEST(OtherPlans, AnUpgradeRepairsARebootWhoseCheckFails) {
  OtherRun reboot = other_run("", kAlwaysReboots, "checking");
  EXPECT_TRUE(waits_for(reboot, "2", kRebootsIfNeeded, 9));
  EXPECT_FALSE(waits_for(reboot, "2", kRebootsIfNeeded, 10));
  reboot.phase_revision = 4;
  EXPECT_FALSE(waits_for(reboot, "2", kRebootsIfNeeded));
  reboot.phase.kind = "working";
  EXPECT_TRUE(waits_for(reboot, "2", kRebootsIfNeeded, 10));
  reboot.permit.timer = "expired";
  EXPECT_FALSE(waits_for(reboot, "2", kRebootsIfNeeded));
}

TEST(OtherPlans, OnlyAVersionRebootsAFailedUpgradeAndOnlyAfterItsCommand) {
  OtherRun upgrade = other_run("1", kNeverReboots, "working");
  upgrade.permit.overdue = true;
  EXPECT_TRUE(waits_for(upgrade, "2", kAlwaysReboots));
  upgrade.permit.failure = "killed";
  EXPECT_FALSE(waits_for(upgrade, "2", kAlwaysReboots));
  EXPECT_TRUE(waits_for(upgrade, "", kAlwaysReboots));
}

TEST(OtherPlans, OnlyALaterUpgradeRebootsAMachineWhoseUpgradeHasFailed) {
  const GroupSurvey survey{.reboot_mode = kRebootsIfNeeded,
                           .failed_upgrades = {{.round = 20, .since_ms = 25, .mod_revision = 7}}};
  const auto waits = [&](const char* version, std::int64_t round, std::int64_t ordered_at,
                         bool is_retry = false) {
    const Snapshot snapshot{.plan = StoredPlan{.terms = {.version = version}, .round = round},
                            .record = {.begun = is_retry},
                            .plan_revision = ordered_at};
    return host_obstacle(snapshot, survey, 0).has_value();
  };
  EXPECT_FALSE(waits("2", 30, 8));
  EXPECT_TRUE(waits("", 30, 8));
  EXPECT_TRUE(waits("2", 30, 6));
  EXPECT_TRUE(waits("2", 10, 8));
  EXPECT_TRUE(waits("2", 22, 8));
  EXPECT_FALSE(waits("2", 10, 8, /*is_retry=*/true))
      << "two failed plans would wait for each other";
}

TEST(OtherPlans, AnOverdueStandingUpgradeIsNotDisturbed) {
  OtherRun nightly = other_run("", kRebootsIfNeeded, "working");
  nightly.permit.overdue = true;
  EXPECT_TRUE(waits_for(nightly, "", kAlwaysReboots));
  EXPECT_TRUE(waits_for(nightly, "2", kNeverReboots));
}

TEST(OtherPlans, ARunThatDrainsTheWholeMachineGoesByItsFingerprint) {
  const Holder permit{.id = "b", .machine = "other", .fingerprint = "a/1"};
  RolloutRequest request{.id = "a", .machine = "own", .fingerprint = "a/1"};
  EXPECT_FALSE(is_for_same_host(permit, request));
  request.drain_host = "10.0.0.7";
  EXPECT_TRUE(is_for_same_host(permit, request));
}

TEST(OtherPlans, AnUpgradeMayLeaveItsRebootToAStandingPlan) {
  EXPECT_FALSE(waits_for(other_run("1", kAlwaysReboots, "rebooting"), "", kAlwaysReboots));
  EXPECT_TRUE(waits_for(other_run("1", kRebootsIfNeeded, "rebooting"), "", kAlwaysReboots));
}

TEST(OtherPlans, AMachineIsKnownByItsIdItsDirectoryOrItsAddress) {
  const std::string own = "a-11111111-000000000000000a";
  const std::string other_directory = "a-11111111-000000000000000b";
  const RolloutRequest request{.id = "a", .machine = own, .drain_host = "10.0.0.7"};
  const auto is_own = [&](const Holder& permit) { return is_for_same_host(permit, request); };
  EXPECT_TRUE(is_own({.id = "a", .machine = other_directory}));
  EXPECT_TRUE(is_own({.id = "b", .machine = own}));
  EXPECT_TRUE(is_own({.id = "b", .machine = other_directory, .drain_host = "10.0.0.7"}));
  EXPECT_TRUE(is_own({.id = "hash", .address = "10.0.0.7"}));
  EXPECT_FALSE(is_own({.id = "a", .machine = "a-22222222-000000000000000c"}));
  EXPECT_FALSE(is_own({.id = "b", .machine = other_directory}));
  EXPECT_FALSE(is_own({.id = "b", .machine = own, .drain_host = "10.0.0.8"}));
}

TEST(OtherPlans, KeepUpCountsEachMachineOfTheServiceOnce) {
  const TxnResult answer{
      .results = {GetResult{
          .kvs = {instance_at("web", "a"), instance_at("web", "b"), instance_at("web", "c")}}}};
  const auto spares_a = [&](int kept, const std::vector<Holder>& own,
                            const std::vector<Holder>& others) {
    return !Capacity({{"web", kept}}, own, answer, {}, others).obstacle("a");
  };
  const Holder b{.id = "second", .drain_host = "b"};
  EXPECT_FALSE(spares_a(2, {}, {b}));
  EXPECT_FALSE(spares_a(2, {}, {{.id = "b"}}));
  EXPECT_TRUE(spares_a(2, {}, {{.id = "database"}}));
  EXPECT_TRUE(spares_a(1, {b}, {b, b}));
  EXPECT_TRUE(spares_a(2, {}, {{.id = "a"}, b})) << "a and b would wait for each other";
}

}  // namespace
}  // namespace conclave::rollout
