#include <gtest/gtest.h>

#include "conclave/runner/planted_bugs.h"

#include "tests/recipes_sim/runner_simulation.h"
#include "tests/recipes_sim/seeds.h"

namespace conclave::sim {
namespace {

TEST(RunnerSimulation, HoldsUnderFaults) {
  expect_no_violation(500, run_runner_simulation,
                      {"commands", "kept", "recorded", "reinstated", "taken", "refused", "overdue",
                       "waits for room", "rolled back"});
}

TEST(RunnerSimulation, FindsEachPlantedBug) {
  expect_bugs_found(2000, run_runner_simulation,
                    {{PLANTED_BUG(runner, free_after_outage)},
                     {PLANTED_BUG(runner, free_after_signal)},
                     {PLANTED_BUG(runner, forgotten_is_taken)},
                     {PLANTED_BUG(runner, taken_is_forgotten)},
                     {PLANTED_BUG(runner, old_pin_comes_back), "and is back"},
                     {PLANTED_BUG(runner, finish_uncounted)},
                     {PLANTED_BUG(runner, checkpoint_copied_once)}});
}

}  // namespace
}  // namespace conclave::sim
