#include <cstdint>
#include <map>
#include <string>

#include <gtest/gtest.h>

#include "conclave/rollout/planted_bugs.h"

#include "tests/recipes_sim/seeds.h"
#include "tests/rollout_sim/rollout_simulation.h"

namespace conclave::sim {
namespace {

// Returns the sums of the counts.
std::map<std::string, int> run_rollout_seeds(std::uint64_t usually, RolloutDay day) {
  const auto [first, last] = seeds(usually);
  std::map<std::string, int> sum;
  for (std::uint64_t seed = first; seed <= last; ++seed) {
    const RolloutOutcome outcome = run_rollout_simulation(seed, day);
    for (const auto& [what, count] : outcome.counts) sum[what] += count;
    if (outcome.violations.empty()) continue;
    ADD_FAILURE() << "seed " << seed << ": " << outcome.violations.front()
                  << "\nreplay: CONCLAVE_SIM_SEED=" << seed << " build/tests/rollout_sim_test";
  }
  return sum;
}

TEST(RolloutSimulation, HoldsWithoutFaultsOrHelp) {
  EXPECT_GT(run_rollout_seeds(40, RolloutDay::calm)["admitted"], 0);
}

TEST(RolloutSimulation, HoldsWaitersBackAfterARestore) {
  EXPECT_GT(run_rollout_seeds(100, RolloutDay::restores)["admitted"], 0);
}

TEST(RolloutSimulation, HoldsUnderFaults) {
  std::map<std::string, int> sum = run_rollout_seeds(200, RolloutDay::faults);
  if (const auto [first, last] = seeds(200); last - first < 99) return;
  // A run in which nothing happens proves nothing.
  for (const char* what : {"waves opened",
                           "put back",
                           "taken away",
                           "released at the deadline",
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
                           "refused: other_machine"}) {
    EXPECT_GT(sum[what], 0) << what;
  }
}

TEST(RolloutSimulation, FindsEachPlantedBug) {
  using rollout::PlantedBugs;
  const std::map<std::string, bool PlantedBugs::*> bugs{
      {"tally_not_compared", &PlantedBugs::tally_not_compared},
      {"plan_not_compared", &PlantedBugs::plan_not_compared},
      {"failures_not_compared", &PlantedBugs::failures_not_compared},
      {"zone_ignored", &PlantedBugs::zone_ignored},
      {"old_permits_ignored", &PlantedBugs::old_permits_ignored},
      {"wave_opens_early", &PlantedBugs::wave_opens_early},
      {"soak_skipped", &PlantedBugs::soak_skipped},
      {"canaries_ignored", &PlantedBugs::canaries_ignored},
      {"first_wave_bears_failure", &PlantedBugs::first_wave_bears_failure},
      {"resume_forgives", &PlantedBugs::resume_forgives},
      {"window_ignored", &PlantedBugs::window_ignored},
      {"night_goes_by_next_day", &PlantedBugs::night_goes_by_next_day},
      {"old_result_counts", &PlantedBugs::old_result_counts},
      {"forgotten_success", &PlantedBugs::forgotten_success},
      {"forgotten_permit", &PlantedBugs::forgotten_permit},
      {"waiter_goes_first", &PlantedBugs::waiter_goes_first},
      {"any_machine_resumes", &PlantedBugs::any_machine_resumes},
      {"held_host_blocks", &PlantedBugs::held_host_blocks}};
  ASSERT_EQ(bugs.size(), sizeof(PlantedBugs) / sizeof(bool));
  for (const auto& [name, bug] : bugs) {
    rollout::planted_bugs.*bug = true;
    const RolloutDay day =
        bug == &PlantedBugs::waiter_goes_first ? RolloutDay::restores : RolloutDay::faults;
    RolloutOutcome outcome;
    std::uint64_t seed = 0;
    while (seed < 1000 && outcome.violations.empty()) outcome = run_rollout_simulation(++seed, day);
    rollout::planted_bugs = {};
    EXPECT_FALSE(outcome.violations.empty()) << name;
    if (outcome.violations.empty()) continue;
    RecordProperty(name, "seed " + std::to_string(seed) + " " + outcome.violations.front());
    EXPECT_TRUE(run_rollout_simulation(seed, day).violations.empty())
        << name << " is not the cause";
  }
}

}  // namespace
}  // namespace conclave::sim
