#include <cstdint>
#include <map>
#include <string>

#include <gtest/gtest.h>

#include "conclave/runner/planted_bugs.h"

#include "tests/recipes_sim/runner_simulation.h"
#include "tests/recipes_sim/seeds.h"

namespace conclave::sim {
namespace {

TEST(RunnerSimulation, HoldsUnderFaults) {
  const auto [first, last] = seeds(500);
  std::map<std::string, int> sum;
  for (std::uint64_t seed = first; seed <= last; ++seed) {
    const RunnerOutcome outcome = run_runner_simulation(seed);
    for (const std::string& violation : outcome.violations) {
      ADD_FAILURE() << "seed " << seed << ": " << violation
                    << "\nreplay: CONCLAVE_SIM_SEED=" << seed << " build/tests/runner_sim_test";
    }
    if (HasFailure()) return;
    sum["commands"] += outcome.tally.commands;
    sum["kept"] += outcome.tally.kept;
    sum["recorded"] += outcome.tally.recorded;
    sum["reinstated"] += outcome.tally.reinstated;
    sum["taken"] += outcome.tally.taken;
    sum["refused"] += outcome.tally.refused;
    sum["overdue"] += outcome.tally.overdue;
    sum["waits for room"] += outcome.tally.waits_for_room;
  }
  if (last - first < 50) return;
  // A run in which nothing happens proves nothing.
  for (const auto& [what, count] : sum) EXPECT_GT(count, 0) << what;
}

TEST(RunnerSimulation, FindsEachPlantedBug) {
  using runner::PlantedBugs;
  const std::map<std::string, bool PlantedBugs::*> bugs{
      {"free_after_outage", &PlantedBugs::free_after_outage},
      {"free_after_signal", &PlantedBugs::free_after_signal},
      {"forgotten_is_taken", &PlantedBugs::forgotten_is_taken},
      {"taken_is_forgotten", &PlantedBugs::taken_is_forgotten},
      {"finish_uncounted", &PlantedBugs::finish_uncounted},
      {"checkpoint_copied_once", &PlantedBugs::checkpoint_copied_once}};
  for (const auto& [name, bug] : bugs) {
    runner::planted_bugs.*bug = true;
    bool found = false;
    for (std::uint64_t seed = 1; seed <= 2000 && !found; ++seed) {
      found = !run_runner_simulation(seed).violations.empty();
    }
    runner::planted_bugs = {};
    EXPECT_TRUE(found) << name;
  }
}

}  // namespace
}  // namespace conclave::sim
