// How long the takes of a worker with group_starts wait, on virtual time.

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/tasks/add_machine.h"
#include "conclave/tasks/worker.h"

#include "planted_bugs.h"
#include "tests/sim/recipes/recipe_process.h"
#include "tests/sim/recipes/seeds.h"

namespace conclave::sim {
namespace {

using namespace std::chrono_literals;

class GroupingProcess final : public RecipeProcess {
 public:
  explicit GroupingProcess(Simulation& simulation)
      : RecipeProcess(simulation.server, {}, /*calm=*/true, simulation.report.counts["lost"]),
        simulation_(simulation) {
    while (!has_session()) simulation.advance(100ms);
  }

  void add_tasks(int count) {
    std::vector<NewTask> all;
    all.reserve(static_cast<std::size_t>(count));
    for (int i = 0; i < count; ++i) all.push_back({std::to_string(i)});
    const auto machine =
        std::make_shared<tasks::AddMachine>("q", all, AddOptions(), executor_.now(), 1);
    machine::start_txn_loop(client_, machine, {}, [](const auto&) {});
  }

  // Counts the result under the name of its error, and keeps a task.
  void take(tasks::TakeConfig config) {
    worker_->take(session_, config, {}, [this](const auto& taken) {
      simulation_.count(taken ? "taken" : std::string(name_of(taken.error().code)));
    });
  }

 private:
  Simulation& simulation_;
  std::shared_ptr<tasks::Worker> worker_ = std::make_shared<tasks::Worker>(
      client_, tasks::WorkerConfig{.name = "q", .options = {.group_starts = true}});
};

// A take arrives every 2 ms, and waits for 200 ms. A start takes far longer than 2 ms.
SimReport run_with_staggered_deadlines(std::uint64_t seed) {
  Simulation simulation(seed);
  GroupingProcess process(simulation);
  for (int i = 0; i < 500; ++i) {
    if (i == 250) process.add_tasks(10);
    process.take({.deadline = process.executor().now() + 200ms});
    simulation.advance(2ms);
  }
  if (simulation.report.counts["taken"] < 10) simulation.fail("the takes starve");
  return simulation.report;
}

// Each new leader writes the lock's key, so a group should keep its leader for as long as it can.
SimReport run_idle_group(std::uint64_t seed) {
  Simulation simulation(seed);
  GroupingProcess process(simulation);
  for (int i = 0; i < 500; ++i) {
    process.take({.deadline = process.executor().now() + 2s});
    simulation.advance(20ms);
  }
  if (simulation.server.store().revision() > 50) simulation.fail("the leader keeps changing");
  return simulation.report;
}

TEST(TaskGroups, TakesWithStaggeredDeadlinesGetTheTasks) {
  expect_no_violation(10, run_with_staggered_deadlines, {"taken"});
}

TEST(TaskGroups, AnIdleGroupKeepsItsLeader) {
  expect_no_violation(10, run_idle_group, {"timed_out"});
  expect_bugs_found(10, run_idle_group, {{PLANTED_BUG(tasks, oldest_take_leads), "changing"}});
}

TEST(TaskGroups, AllTakesHearOfAnEmptyQueueWhileAnotherWorkerHoldsTheLock) {
  Simulation simulation(1);
  GroupingProcess idle(simulation);
  GroupingProcess leaving(simulation);
  idle.take({});
  simulation.advance(1s);
  for (int i = 0; i < 64; ++i) leaving.take({.until_empty = true});
  simulation.advance(1500ms);
  EXPECT_EQ(simulation.report.counts[std::string(name_of(Errc::not_found))], 64);
}

}  // namespace
}  // namespace conclave::sim
