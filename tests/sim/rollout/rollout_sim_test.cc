#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include <gtest/gtest.h>

#include "planted_bugs.h"
#include "tests/sim/recipes/seeds.h"
#include "tests/sim/rollout/rollout_simulation.h"

namespace conclave::sim {
namespace {

SeedRun rollout_on(RolloutDay day) {
  return [day](std::uint64_t seed) { return run_rollout_simulation(seed, day); };
}

std::vector<PlantedBug> bugs_of_two_plans() {
  return {{PLANTED_BUG(rollout, service_is_no_group), "the last instance"},
          {PLANTED_BUG(rollout, other_rollouts_ignored), "the last instance"},
          {PLANTED_BUG(rollout, reboot_amid_upgrade), "under the other plan"},
          {PLANTED_BUG(rollout, failed_upgrade_is_rebooted), "its upgrade has failed"},
          {PLANTED_BUG(rollout, forwarded_instance_missed), "its own instance"},
          {PLANTED_BUG(rollout, shared_address_counts), "another machine"}};
}

std::vector<PlantedBug> bugs_after_a_bad_version() {
  return {{PLANTED_BUG(rollout, partner_ignores_left_drain), "is left drained"},
          {PLANTED_BUG(rollout, away_host_waits_for_canary), "no progress"},
          {PLANTED_BUG(rollout, away_host_passes_canary), "does not need it"},
          {PLANTED_BUG(rollout, repair_is_not_noted), "no progress"},
          {PLANTED_BUG(rollout, away_host_is_rebooted), "although it is away"}};
}

std::vector<PlantedBug> bugs_of_a_frail_fleet() {
  return {{PLANTED_BUG(rollout, takes_last_healthy_instance), "the last healthy instance"},
          {PLANTED_BUG(rollout, failing_host_waits_for_canary), "no progress"},
          {PLANTED_BUG(rollout, failing_host_passes_canary), "before a canary"},
          {PLANTED_BUG(rollout, leader_keeps_its_place), "which is waiting"},
          {PLANTED_BUG(rollout, leader_outruns_polling_host), "which is waiting"},
          {PLANTED_BUG(rollout, leader_yields_again_and_again), "no progress"}};
}

TEST(RolloutSimulation, HoldsWithFailingInstancesAndALeader) {
  expect_no_violation(
      60, rollout_on(RolloutDay::frail),
      {"repairs ahead of the canary", "a leader was admitted", "did not wait for a late host"});
}

TEST(RolloutSimulation, FindsEachPlantedBugOfAFrailFleet) {
  expect_bugs_found(1000, rollout_on(RolloutDay::frail), bugs_of_a_frail_fleet());
}

TEST(RolloutSimulation, HoldsWithoutHelpAfterABadVersion) {
  expect_no_violation(40, rollout_on(RolloutDay::bad_version), {"failure", "ahead of the canary"});
}

TEST(RolloutSimulation, FindsEachPlantedBugAfterABadVersion) {
  expect_bugs_found(1000, rollout_on(RolloutDay::bad_version), bugs_after_a_bad_version());
  expect_bugs_found(1000, rollout_on(RolloutDay::bad_version),
                    {{PLANTED_BUG(runner, forgets_request), "no progress"}});
}

TEST(RolloutSimulation, HoldsWithoutFaultsOrHelp) {
  expect_no_violation(40, rollout_on(RolloutDay::calm), {"admitted", "a late instance"});
}

TEST(RolloutSimulation, HoldsWaitersBackAfterARestore) {
  expect_no_violation(100, rollout_on(RolloutDay::restores), {"admitted"});
}

TEST(RolloutSimulation, HoldsWithTwoPlansOnTheSameHosts) {
  expect_no_violation(
      40, rollout_on(RolloutDay::two_plans),
      {"stays drained for the other rollout", "healthy after a retry", "pair checked",
       "drained by both under a new id", "an outdated drain", "surveyed before a reboot"});
}

TEST(RolloutSimulation, FindsEachPlantedBugOfTwoPlans) {
  expect_bugs_found(1000, rollout_on(RolloutDay::two_plans), bugs_of_two_plans());
  expect_bugs_found(1000, rollout_on(RolloutDay::two_plans),
                    {{PLANTED_BUG(runner, ends_drain_of_other_plan), "was revived"},
                     {PLANTED_BUG(runner, successor_escapes_drain), "without its repair"},
                     {PLANTED_BUG(runner, knows_drain_by_id_only), "without its repair"},
                     {PLANTED_BUG(runner, permit_prevents_inheritance), "without its repair"},
                     {PLANTED_BUG(runner, inherits_outdated_drain), "as it was"},
                     {PLANTED_BUG(runner, stays_drained_after_retry), "stays drained"}});
}

TEST(RolloutSimulation, HoldsUnderFaults) {
  expect_no_violation(100, rollout_on(RolloutDay::faults),
                      {"waves opened",
                       "put back",
                       "taken away",
                       "released at the deadline",
                       "command resumed",
                       "rolled back",
                       "an old state file",
                       "back in service",
                       "awaited without a drain",
                       "drain undone",
                       "stopped during the drain",
                       "a running drain",
                       "an earlier drain",
                       "the drain of a replaced plan",
                       "not up at the deadline",
                       "recheck passed",
                       "recheck failed",
                       "settled after a reboot",
                       "failure",
                       "postponed",
                       "success",
                       "set",
                       "pause",
                       "resume",
                       "forgive",
                       "hold",
                       "unhold",
                       "skip",
                       "retry",
                       "release",
                       "abort",
                       "refused: soaking",
                       "refused: window_closed",
                       "refused: canaries_first",
                       "refused: other_machine",
                       "refused: keep_up",
                       "refused: not_listed",
                       "refused: group_busy",
                       "refused: group_short",
                       "rebooted by Conclave",
                       "a second reboot in one boot",
                       "a crash loop",
                       "check timed out",
                       "declined",
                       "a late signal",
                       "capacity checked",
                       "a new machine",
                       "paused by a host"});
}

TEST(RolloutSimulation, FindsEachPlantedBug) {
  const std::vector<PlantedBug> bugs{
      {PLANTED_BUG(rollout, tally_not_compared)},
      {PLANTED_BUG(rollout, plan_not_compared)},
      {PLANTED_BUG(rollout, zone_ignored)},
      {PLANTED_BUG(rollout, old_permits_ignored)},
      {PLANTED_BUG(rollout, wave_opens_early)},
      {PLANTED_BUG(rollout, soak_skipped)},
      {PLANTED_BUG(rollout, canaries_ignored)},
      {PLANTED_BUG(rollout, first_wave_bears_failure)},
      {PLANTED_BUG(rollout, resume_forgives)},
      {PLANTED_BUG(rollout, forgive_covers_later_failure), "nobody has forgiven"},
      {PLANTED_BUG(rollout, window_ignored)},
      {PLANTED_BUG(rollout, night_goes_by_next_day)},
      {PLANTED_BUG(rollout, old_result_counts)},
      {PLANTED_BUG(rollout, forgotten_success)},
      {PLANTED_BUG(rollout, forgotten_permit)},
      {PLANTED_BUG(rollout, any_machine_resumes)},
      {PLANTED_BUG(rollout, held_host_blocks)},
      {PLANTED_BUG(rollout, old_file_admits)},
      {PLANTED_BUG(rollout, deadline_by_wall_clock), "deadline"},
      {PLANTED_BUG(rollout, soak_by_wall_clock), "soak"},
      {PLANTED_BUG(rollout, holders_count_as_up), "too few instances"},
      {PLANTED_BUG(rollout, recheck_ignored), "before the recheck"},
      {PLANTED_BUG(rollout, recheck_comes_early), "its recheck before the soak"},
      {PLANTED_BUG(rollout, group_ignores_permits), "majority"},
      {PLANTED_BUG(rollout, dead_member_counts), "majority"},
      {PLANTED_BUG(rollout, list_ignored), "not listed"}};
  const std::vector<PlantedBug> on_calm_days{
      {PLANTED_BUG(rollout, closed_window_blocks), "", FoundBy::assertion}};
  const std::vector<PlantedBug> after_restores{
      {PLANTED_BUG(rollout, waiter_goes_first)},
      {PLANTED_BUG(rollout, other_cluster_ignored), "another cluster"},
      {PLANTED_BUG(rollout, going_back_ignored), "gone back"}};
  constexpr std::size_t kInRareOrdersTest = 11;
  constexpr std::size_t kInLocationSimTest = 3;
  ASSERT_EQ(bugs.size() + on_calm_days.size() + after_restores.size() + bugs_of_two_plans().size() +
                bugs_after_a_bad_version().size() + bugs_of_a_frail_fleet().size() +
                kInRareOrdersTest + kInLocationSimTest,
            static_cast<std::size_t>(std::ranges::count(planted::kBugs, std::string_view("rollout"),
                                                        &planted::Bug::room)));
  expect_bugs_found(1000, rollout_on(RolloutDay::faults), bugs);
  expect_bugs_found(1000, rollout_on(RolloutDay::calm), on_calm_days);
  expect_bugs_found(1000, rollout_on(RolloutDay::restores), after_restores);
  expect_bugs_found(1000, rollout_on(RolloutDay::faults),
                    {{PLANTED_BUG(runner, resumes_unconfirmed), "a permit that was freed"},
                     {PLANTED_BUG(runner, begins_withdrawn_version), "a withdrawn version"},
                     {PLANTED_BUG(runner, skips_drain), "in service"},
                     {PLANTED_BUG(runner, puts_back_before_up), "before its instance was up"},
                     {PLANTED_BUG(runner, trusts_stale_up), "its instance has crashed"},
                     {PLANTED_BUG(runner, overlooks_restart), "in a crash loop"},
                     {PLANTED_BUG(runner, reboots_without_end), "reboots without end"},
                     {PLANTED_BUG(runner, begins_after_stop), "stopped during its drain"},
                     {PLANTED_BUG(runner, leaves_earlier_drains), "an earlier run"},
                     {PLANTED_BUG(runner, ends_running_drain), "a running upgrade"},
                     {PLANTED_BUG(runner, done_before_reboot), "has not installed"}});
  expect_bugs_found(1000, rollout_on(RolloutDay::calm),
                    {{PLANTED_BUG(runner, misses_late_instance), "during the upgrade"},
                     {PLANTED_BUG(runner, awaits_idle_instance), "no progress"}});
}

}  // namespace
}  // namespace conclave::sim
