#include <gtest/gtest.h>

#include "planted_bugs.h"
#include "tests/sim/recipes/runner_process.h"
#include "tests/sim/recipes/runner_simulation.h"
#include "tests/sim/recipes/seeds.h"

namespace conclave::sim {
namespace {

TEST(RunnerSimulation, HoldsUnderFaults) {
  expect_no_violation(
      150, run_runner_simulation,
      {"commands", "kept", "recorded", "reinstated", "taken", "refused", "overdue",
       "waits for room", "rolled back", "waits after an outage", "timed out", "nothing to resume",
       "in use on this host", "the store has lost the semaphore", "exit status 0",
       "exit status 121", "exit status 122", "exit status 124", "exit status 127"});
}

TEST(RunnerSimulation, FindsEachPlantedBug) {
  expect_bugs_found(2000, run_runner_simulation,
                    {{PLANTED_BUG(runner, free_after_outage)},
                     {PLANTED_BUG(runner, free_after_signal)},
                     {PLANTED_BUG(runner, forgotten_is_taken)},
                     {PLANTED_BUG(runner, taken_is_forgotten)},
                     {PLANTED_BUG(runner, old_pin_comes_back), "and is back"},
                     {PLANTED_BUG(runner, finish_uncounted)},
                     {PLANTED_BUG(runner, checkpoint_copied_once)},
                     {PLANTED_BUG(runner, shares_token)},
                     {PLANTED_BUG(runner, keeps_token_lock), "is still held"},
                     {PLANTED_BUG(runner, unrecorded_is_success), "exits with 0"}});
}

// The store goes back to a time before a pinned command began, while another host of its zone
// waits. The host at work needs up to 3.5 s longer than the waiter to reach the store again.
SimReport restore_under_pinned_permit(std::uint64_t seed) {
  using namespace std::chrono_literals;
  Simulation simulation(seed);
  simulation.ending = true;
  RunnerSetting setting{.simulation = simulation, .commands_last_until = Instant::max()};
  const semaphore::StoredLimit limit{.limit = {Share{2}, Share{1}, 0, 1'000'000}};
  simulation.apply(Put{.key = semaphore::Keys("s").limit, .value = limit.encode()});
  const ModelStore backup = simulation.server.store();
  RunnerHost first{.machine_id = "first", .id = "first", .zone = "x", .pinned = true};
  RunnerHost second{.machine_id = "second", .id = "second", .zone = "x", .pinned = true};
  RunnerProcess holder(setting, first, {}, std::nullopt, false);
  RunnerProcess waiter(setting, second, {}, std::nullopt, false);
  for (RunnerProcess* process : {&holder, &waiter}) {
    process->start();
    simulation.advance(2s);
  }
  const Duration outage = simulation.world.between(7s, 9s);
  simulation.server.go_away(outage);
  holder.client().cut_off(outage + simulation.world.between(0ms, 3500ms));
  simulation.server.restore(backup, simulation.world.chance(1, 2));
  simulation.advance(outage + 15s);
  if (!holder.runs_command() || waiter.ended()) simulation.fail("the restore has ended a process");
  if (waiter.runs_command()) simulation.fail("two hosts of one zone are at work");
  return simulation.report;
}

TEST(RunnerSimulation, AWaiterLetsHostsAtWorkWriteTheirPermitsBack) {
  expect_no_violation(50, restore_under_pinned_permit, {"reinstated"});
  expect_bugs_found(50, restore_under_pinned_permit,
                    {{PLANTED_BUG(runner, asks_before_reinstatement), "two hosts"}});
}

}  // namespace
}  // namespace conclave::sim
