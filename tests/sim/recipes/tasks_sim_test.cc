#include <algorithm>
#include <iostream>
#include <list>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/tasks/add_machine.h"

#include "planted_bugs.h"
#include "tests/sim/recipes/seeds.h"
#include "tests/sim/recipes/store_faults.h"
#include "tests/sim/recipes/store_trace.h"
#include "tests/sim/recipes/tasks_process.h"

namespace conclave::sim {
namespace {

using namespace std::chrono_literals;

QueueRules draw_rules(World& world, bool is_calm) {
  QueueRules rules;
  rules.retries = static_cast<std::int64_t>(world.random().below(4));
  rules.retry_pause = world.chance(1, 2) ? 100ms : 1s;
  if (world.chance(1, 4)) rules.max_backlog = 12;
  if (world.chance(1, 4)) rules.done_bounds = {.tasks = 10, .age = 15s};
  if (!is_calm && world.chance(1, 4)) rules.clock_error_max = 20s;
  if (is_calm) rules.loss_noticed_within = 500ms;
  return rules;
}

// Producers, workers and an operator share one queue. A process that exits is started again.
class QueueSimulation : public Simulation {
 public:
  QueueSimulation(std::uint64_t seed, bool is_calm)
      : Simulation(seed),
        checker_(*this, draw_rules(world, is_calm)),
        setting_{*this, checker_, is_calm},
        weather_(is_calm ? Weather() : draw_weather(world)) {
    server.on_change = [this](const std::vector<Event>& events) {
      if (is_replay()) print_events(world, events);
      checker_.changed(events);
    };
    setting_.on_exit = [this] { world.after(world.between(1ms, 1s), [this] { add_process(); }); };
  }

 protected:
  void add_process() { processes_.emplace_back(setting_, weather_, 1 + below(3)); }

  TasksProcess& any_process() {
    TasksProcess* process = &any_of(processes_);
    for (int i = 0; i < 20 && process->executor().crashed(); ++i) process = &any_of(processes_);
    return *process;
  }

  void add_tasks() {
    TasksProcess& producer = any_process();
    // Few calls need more than one transaction.
    std::vector<NewTask> tasks(!setting_.is_calm && world.chance(1, 150) ? 50 : 1 + below(3));
    for (NewTask& task : tasks) {
      const std::uint64_t kind = below(setting_.is_calm ? 29 : 30);
      const std::uint64_t id = world.chance(1, 2) ? below(8) : 8 + below(1000);
      const char* harmless = kind == 4 ? "bounces" : "good";
      task = producer.make_task("t" + std::to_string(id),
                                kind == 29 ? "kills" : (kind < 4 ? "fails" : harmless));
    }
    producer.add(std::move(tasks));
  }

  void set(const std::string& key, std::uint64_t value) {
    apply(Put{.key = key, .value = std::to_string(value)});
  }

  void operate() {
    const tasks::Keys& keys = checker_.keys();
    const std::uint64_t kind = below(6);
    if (kind == 0) return set(keys.limit(), below(5));
    if (kind == 1) {
      set(keys.paused(), 1);
      return world.after(world.between(1ms, 3s), [this] { set(checker_.keys().paused(), 0); });
    }
    const std::vector<KeyValue> all = server.store().get(tasks::read_prefix(keys.task()))->kvs;
    if (all.empty()) return;
    const KeyValue& task = any_of(all);
    const TaskState state = tasks::Record::of(task).state();
    if (kind > 2 && state != TaskState::failed && state != TaskState::retrying) return;
    const Txn txn = kind == 2 ? tasks::remove_txn(keys, task) : tasks::retry_txn(keys, task);
    // The request may be late.
    world.after(world.between(0ms, world.chance(1, 2) ? 5ms : 2s),
                [this, txn, store = server.identity().incarnation] {
                  if (server.identity().incarnation == store) checker_.operate(txn);
                });
  }

  // Once the faults are over, each task must finish or be set aside for a good reason.
  void drain() {
    ending = true;
    weather_ = {};
    for (TasksProcess& process : processes_) process.heal();
    advance(30s);  // the longest step of a worker
    set(checker_.keys().paused(), 0);
    // A survivor may still revive a task, so the queue must stay empty for a while.
    const Instant end = world.now() + 15min;
    for (Instant busy_at = world.now(); !failed() && world.now() < busy_at + 15s; advance(500ms)) {
      const std::optional<std::string> task = checker_.unfinished_task();
      if (task) busy_at = world.now();
      if (task && world.now() > end) fail(*task + " never finishes");
    }
    for (TasksProcess& process : processes_) {
      if (process.is_adding() || process.is_stopping()) fail("an add or a stop never ends");
    }
    if (!failed()) checker_.check_failed_tasks();
    report.counts["sessions lost"] = setting_.sessions_lost;
  }

  TasksChecker checker_;
  TasksSetting setting_;
  Weather weather_;
  std::list<TasksProcess> processes_;
};

// Everything fails that can.
class StormyQueue final : public QueueSimulation {
 public:
  explicit StormyQueue(std::uint64_t seed) : QueueSimulation(seed, /*is_calm=*/false) {}

  SimReport run() {
    for (std::uint64_t i = 2 + below(3); i > 0; --i) add_process();
    set(checker_.keys().limit(), below(5));
    repeat(1ms, world.chance(1, 2) ? 800ms : 3s, [this] { add_tasks(); });
    repeat(100ms, 4s, [this] { operate(); });
    repeat(100ms, world.chance(1, 2) ? 2500ms : 8s, [this] { fault(); });
    advance(40s);
    drain();
    return report;
  }

 private:
  void check() override { checker_.check_handles(); }

  void fault() {
    switch (below(11)) {
      case 0:
      case 1:
      case 2:
        return any_process().strike();
      case 3:
        return server.go_away(world.between(50ms, 8s));
      case 4:
        return restart_store(server, world.between(50ms, 8s));
      case 5:
        return compact();
      case 6:
        return any_process().die();
      case 7:
        return any_process().stop();
      case 8:
        if (!fills_) return;
        checker_.filled();
        count("filled");
        return fill_store(server, world.between(100ms, 8s));
      default:
        if (restores_) restore();
    }
  }

  void restore() {
    if (!back_up_or_restore(keeps_id_)) return checker_.backed_up();
    if (is_replay()) {
      std::cout << (world.now().time_since_epoch() - 1h) / 1ms << " ms, the store goes back to r"
                << server.store().revision() << (keeps_id_ ? ", with its id\n" : "\n");
    }
    checker_.restored(keeps_id_);
    count("restored");
  }

  const bool fills_ = world.chance(1, 3);
  const bool restores_ = world.chance(1, 3);
  const bool keeps_id_ = world.chance(1, 3);  // a restored store has the id of the former one
};

// Nothing fails, so no task may wait while a worker waits too.
class CalmQueue final : public QueueSimulation {
 public:
  explicit CalmQueue(std::uint64_t seed) : QueueSimulation(seed, /*is_calm=*/true) {}

  SimReport run() {
    for (int i = 0; i < 3; ++i) add_process();
    advance(1s);
    repeat(1ms, 2s, [this] { add_tasks(); });
    repeat(100ms, 2s, [this] { operate(); });
    repeat(1s, 10s, [this] { any_process().stop(); });
    advance(30s);
    drain();
    return report;
  }

  // A producer's write arrives after the workers have passed the place that it has read.
  SimReport run_with_slow_producer() {
    add_process();
    TasksProcess& process = processes_.front();
    const std::vector slow{process.make_task("slow", "good")};
    const std::size_t call = checker_.adds(slow, /*skip_done=*/false);
    tasks::AddMachine producer(checker_.rules().name, slow, {}, world.now(), world.random().next());
    producer.start({world.now()});
    for (bool has_waited = false;;) {
      const auto action = producer.take_actions().at(0);
      if (const auto* ended = std::get_if<machine::Ended<AddReport>>(&action)) {
        checker_.added(call, *ended->result);
        break;
      }
      const Txn& txn = std::get<machine::SendTxn>(action).txn;
      if (!is_read_only(txn) && !std::exchange(has_waited, true)) {
        for (const char* id : {"a", "b", "c"}) {
          process.add({process.make_task(id, "good")});
          advance(3s);
        }
      }
      producer.on_txn({world.now()}, 0, server.store().txn(txn));
    }
    drain();
    return report;
  }

  // Returns the requests and notices that one task causes among so many idle workers.
  int cost_of_a_task(int workers) {
    for (int i = 0; i < workers; ++i) processes_.emplace_back(setting_, weather_, 1);
    advance(2s);
    server.traffic = {};
    processes_.front().add({processes_.front().make_task("t", "good")});
    while (!failed() && !checker_.unfinished_task()) advance(1ms);
    while (!failed() && checker_.has_task_to_start()) advance(1ms);
    // The next in line begins to look.
    advance(50ms);
    const ModelTraffic& all = server.traffic;
    return all.reads + all.writes + all.gets + all.notices + all.watches;
  }

 private:
  void check() override {
    checker_.check_handles();
    const bool is_stalled =
        checker_.has_task_to_start() && std::ranges::any_of(processes_, &TasksProcess::is_waiting);
    const int starts = report.counts["started"];
    if (!is_stalled || starts != starts_) stalled_since_ = Instant::max();
    if (is_stalled) stalled_since_ = std::min(stalled_since_, world.now());
    starts_ = starts;
    if (world.now() - 200ms > stalled_since_) fail("a worker sleeps although a task could start");
  }

  int starts_ = 0;
  Instant stalled_since_ = Instant::max();
};

SimReport run_stormy(std::uint64_t seed) {
  return StormyQueue(seed).run();
}

SimReport run_calm(std::uint64_t seed) {
  return CalmQueue(seed).run();
}

TEST(TasksSimulation, HoldsUnderFaults) {
  expect_no_violation(200, run_stormy,
                      {"finished",
                       "resumed",
                       "added again",
                       "already queued",
                       "recently done",
                       "no room",
                       "add in doubt",
                       "end in doubt",
                       "finish refused",
                       "given back",
                       "revived",
                       "yielded",
                       "new batch",
                       "paused after a failure",
                       "paused after a death",
                       "set aside after a failure",
                       "set aside after a death",
                       "retried by an operator",
                       "removed",
                       "found empty",
                       "stopped",
                       "sessions lost",
                       "filled",
                       "restored"});
}

TEST(TasksSimulation, NobodyOversleeps) {
  expect_no_violation(50, run_calm, {"finished", "paused after a failure", "stopped"});
}

TEST(TasksSimulation, FindsEachPlantedBug) {
  expect_bugs_found(600, run_stormy,
                    {{PLANTED_BUG(tasks, acknowledge_lost_add), "never stored"},
                     {PLANTED_BUG(tasks, ignore_receipt), "added twice"},
                     {PLANTED_BUG(tasks, replace_queued_task), "changed the task"},
                     {PLANTED_BUG(tasks, forget_finished_id), "not skipped"},
                     {PLANTED_BUG(tasks, overfill_backlog), "backlog is beyond"},
                     {PLANTED_BUG(tasks, reverse_batch), "arrived earlier"},
                     {PLANTED_BUG(tasks, finish_without_claim), "committed twice"},
                     {PLANTED_BUG(tasks, deny_unanswered_finish), "although its worker heard"},
                     {PLANTED_BUG(tasks, take_from_the_living), "two claims"},
                     {PLANTED_BUG(tasks, one_beyond_limit), "beyond the limit"},
                     {PLANTED_BUG(tasks, overlook_new_settings), "beyond the limit"},
                     {PLANTED_BUG(tasks, first_death_pauses), "whose worker has died"},
                     {PLANTED_BUG(tasks, no_death_pauses), "not paused"},
                     {PLANTED_BUG(tasks, start_from_scratch), "without its last checkpoint"},
                     {PLANTED_BUG(tasks, late_checkpoint_wins), "has gone back"},
                     {PLANTED_BUG(tasks, constant_pause), "not paused"},
                     {PLANTED_BUG(tasks, kill_for_ever), "after its last attempt"},
                     {PLANTED_BUG(tasks, set_aside_early), "attempts left"},
                     {PLANTED_BUG(tasks, forget_reason), "without its reason"},
                     {PLANTED_BUG(tasks, stop_uses_attempt), "back has used"},
                     {PLANTED_BUG(tasks, yield_at_once), "too early"},
                     {PLANTED_BUG(tasks, count_skipped_tasks), "count of finished"},
                     {PLANTED_BUG(tasks, keep_output_after_death), "another failure"},
                     {PLANTED_BUG(tasks, outage_uses_attempt), "survived an outage"},
                     {PLANTED_BUG(tasks, overlook_restore), "never finishes"}});
  expect_bugs_found(50, run_calm,
                    {{PLANTED_BUG(tasks, keep_lost_handle), "outlasts"},
                     {PLANTED_BUG(tasks, sleep_through_new_task), "sleeps"}});
  expect_bugs_found(20, [](std::uint64_t seed) { return CalmQueue(seed).run_with_slow_producer(); },
                    {{PLANTED_BUG(tasks, hide_slow_add), "sleeps"}});
}

TEST(TasksCost, ANewTaskWakesOneIdleWorker) {
  for (const int workers : {2, 64}) {
    CalmQueue queue(1);
    EXPECT_LT(queue.cost_of_a_task(workers), 30) << workers << " workers";
    EXPECT_EQ(queue.report.violations, std::vector<std::string>());
  }
}

}  // namespace
}  // namespace conclave::sim
