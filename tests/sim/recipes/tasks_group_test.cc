// How the concurrent takes of one worker fare, on virtual time.

#include <chrono>
#include <cstdint>
#include <memory>
#include <stop_token>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/tasks/add_machine.h"
#include "conclave/tasks/worker.h"

#include "planted_bugs.h"
#include "tests/sim/recipes/recipe_process.h"
#include "tests/sim/recipes/seeds.h"
#include "tests/sim/recipes/store_faults.h"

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
  void take(tasks::TakeConfig config, const std::stop_token& stop = {}) {
    worker_->take(session_, config, stop, [this](const auto& taken) {
      simulation_.count(taken ? "taken" : std::string(name_of(taken.error().code)));
    });
  }

 private:
  Simulation& simulation_;
  std::shared_ptr<tasks::Worker> worker_ =
      std::make_shared<tasks::Worker>(client_, tasks::WorkerConfig{.name = "q"});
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

// The second take, or both, are cancelled while the leader's request starts their tasks.
template <bool CancelsLeader>
SimReport run_with_cancel(std::uint64_t seed) {
  Simulation simulation(seed);
  GroupingProcess process(simulation);
  const tasks::Keys keys("q");
  std::stop_source stop;
  simulation.server.on_write = [&](const Txn& txn) {
    if (checked_puts(txn, keys.claim()) > 1) stop.request_stop();
    return simulation.server.store().txn(txn);
  };
  process.take({}, CancelsLeader ? stop.get_token() : std::stop_token());
  process.take({}, stop.get_token());
  process.add_tasks(2);
  simulation.advance(2s);
  const KeyValue* task = simulation.server.store().find(keys.task("1"));
  if (task == nullptr || tasks::Record::of(*task).attempts != 0)
    simulation.fail("a task has used an attempt that no take has got");
  return simulation.report;
}

// The queue is paused between a reservation and the start.
SimReport run_with_failed_start(std::uint64_t seed) {
  Simulation simulation(seed);
  GroupingProcess process(simulation);
  const tasks::Keys keys("q");
  simulation.server.on_write = [&](Txn txn) {
    if (checked_puts(txn, keys.claim()) == 1) {
      txn.success.emplace_back(Put{keys.paused(), "1"});
      simulation.count("reserved");
    }
    auto answer = simulation.server.store().txn(txn);
    const auto has = [&](const std::string& prefix) {
      return simulation.server.store().get(count_prefix(prefix)).value().count != 0;
    };
    if (has(keys.claim()) && !has(keys.lock_name() + "/"))
      simulation.fail("a reserved claim has outlasted the lock");
    return answer;
  };
  process.take({});
  process.take({});
  process.add_tasks(2);
  simulation.advance(200ms);
  if (simulation.server.store().get(count_prefix(keys.claim())).value().count != 0)
    simulation.fail("a reserved claim has outlasted the lock");
  return simulation.report;
}

TEST(TaskGroups, AFailedStartLeavesNoClaim) {
  expect_no_violation(10, run_with_failed_start, {"reserved"});
  expect_bugs_found(10, run_with_failed_start,
                    {{PLANTED_BUG(tasks, failed_start_keeps_reservations), "outlasted the lock"}});
}

TEST(TaskGroups, TheTasksOfACancelledLeaderAreGivenBack) {
  expect_no_violation(10, run_with_cancel<true>, {"cancelled"});
  expect_bugs_found(10, run_with_cancel<true>,
                    {{PLANTED_BUG(tasks, forget_unanswered_group), "no take has got"}});
}

TEST(TaskGroups, TheTaskOfACancelledTakeIsGivenBack) {
  expect_no_violation(10, run_with_cancel<false>, {"taken", "cancelled"});
  expect_bugs_found(10, run_with_cancel<false>,
                    {{PLANTED_BUG(tasks, drop_task_without_take), "no take has got"}});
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
