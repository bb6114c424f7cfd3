#include <algorithm>
#include <iostream>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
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

QueueRules draw_rules(World& world, bool is_calm, bool has_groups) {
  QueueRules rules{.has_groups = has_groups};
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
  QueueSimulation(std::uint64_t seed, bool is_calm, bool has_groups)
      : Simulation(seed),
        checker_(*this, draw_rules(world, is_calm, has_groups)),
        setting_{*this, checker_, is_calm},
        weather_(is_calm ? Weather() : draw_weather(world)) {
    server.on_change = [this](const std::vector<Event>& events) {
      if (is_replay()) print_events(world, events);
      checker_.changed(events);
    };
    setting_.on_exit = [this] { world.after(world.between(1ms, 1s), [this] { add_process(); }); };
  }

 protected:
  void add_process() {
    if (checker_.rules().has_groups && world.chance(3, 4)) {
      processes_.emplace_back(setting_, weather_, 2 + below(7),
                              /*group_starts=*/world.chance(1, 3));
    } else {
      processes_.emplace_back(setting_, weather_, 1 + below(3));
    }
  }

  TasksProcess& any_process() {
    TasksProcess* process = &any_of(processes_);
    for (int i = 0; i < 20 && process->executor().crashed(); ++i) process = &any_of(processes_);
    return *process;
  }

  void add_tasks() {
    TasksProcess& producer = any_process();
    // Few calls need more than one transaction.
    const std::uint64_t most = checker_.rules().has_groups ? 6 : 3;
    std::vector<NewTask> tasks(!setting_.is_calm && world.chance(1, 150) ? 50 : 1 + below(most));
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
    const std::vector<KeyValue> all = server.store().get(read_prefix(keys.task()))->kvs;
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
  StormyQueue(std::uint64_t seed, bool has_groups)
      : QueueSimulation(seed, /*is_calm=*/false, has_groups) {
    setting_.has_names = true;
    if (!has_groups) return;
    refuses_groups_ = world.chance(1, 8);
    setting_.may_lack_permission = world.chance(1, 4);
    server.on_write = [this](const Txn& txn) { return on_write(txn); };
  }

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

  // Adds the faults that strike a start: a limit of operations, a missing right, and a full store.
  Result<TxnResult> on_write(const Txn& txn) {
    const std::string prefix = checker_.keys().claim();
    const std::ptrdiff_t claims = checked_puts(txn, prefix);
    if (claims > 1 && refuses_groups_) {
      count("group refused");
      if (++refused_groups_[std::get<Delete>(txn.success.front()).key.substr(0, kLockLeaseEnd)] >
          20)
        fail("a worker keeps sending groups that the store refuses");
      return too_many_operations();
    }
    const bool lacks_permission =
        setting_.may_lack_permission && !ending && world.now().time_since_epoch() % 10s < 2s;
    if (claims > 0 && lacks_permission) {
      count("right missing");
      return missing_right();
    }
    if (claims > 1 && fills_ && !ending && world.chance(1, 20)) {
      checker_.filled();
      count("filled by a group");
      return fill_store_with(server, txn, world.between(100ms, 4s));
    }
    const int starts = report.counts["started"];
    Result<TxnResult> answer = server.store().txn(txn);
    if (lacks_permission && report.counts["started"] > starts)
      fail("a task has started without the right");
    return answer;
  }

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
  bool refuses_groups_ = false;
  // A key of the lock has the worker's lease in these first bytes.
  static constexpr std::size_t kLockLeaseEnd = std::string_view("+tasks/q/lock/").size() + 12;
  std::map<std::string, int> refused_groups_;
};

// Only tasks fail, so no task may wait while a worker waits too, except in a pause after failures.
class CalmQueue final : public QueueSimulation {
 public:
  explicit CalmQueue(std::uint64_t seed, bool has_groups = false)
      : QueueSimulation(seed, /*is_calm=*/true, has_groups) {}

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
    const Txn late_write = begin_slow_add();
    add_one_by_one({"a", "b", "c"});
    end_slow_add(late_write);
    drain();
    return report;
  }

  // A producer's write arrives between the search and the start of a group, and among its tasks.
  SimReport run_with_slow_producer_and_group() {
    processes_.emplace_back(setting_, weather_, 8, /*group_starts=*/true);
    set(checker_.keys().paused(), 1);
    add_one_by_one({"a"});
    std::optional<Txn> late_write = begin_slow_add();
    add_one_by_one({"b", "c"});
    server.on_write = [this, &late_write](const Txn& txn) {
      if (late_write && checked_puts(txn, checker_.keys().claim()) > 1)
        end_slow_add(*std::exchange(late_write, std::nullopt));
      return server.store().txn(txn);
    };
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
  void add_one_by_one(const std::vector<std::string>& ids) {
    for (const std::string& id : ids) {
      processes_.front().add({processes_.front().make_task(id, "good")});
      advance(3s);
    }
  }

  // Lets a producer read the queue, and returns the write that it sends then.
  Txn begin_slow_add() {
    const std::vector slow{processes_.front().make_task("slow", "good")};
    slow_call_ = checker_.adds(slow, /*skip_done=*/false);
    slow_producer_ = std::make_unique<tasks::AddMachine>(checker_.rules().name, slow, AddOptions(),
                                                         world.now(), world.random().next());
    slow_producer_->start({world.now()});
    for (;;) {
      Txn txn = std::get<machine::SendTxn>(slow_producer_->take_actions().at(0)).txn;
      if (!is_read_only(txn)) return txn;
      slow_producer_->on_txn({world.now()}, 0, server.store().txn(txn));
    }
  }

  void end_slow_add(Txn txn) {
    for (;;) {
      slow_producer_->on_txn({world.now()}, 0, server.store().txn(txn));
      const auto action = slow_producer_->take_actions().at(0);
      if (const auto* ended = std::get_if<machine::Ended<AddReport>>(&action))
        return checker_.added(slow_call_, *ended->result);
      txn = std::get<machine::SendTxn>(action).txn;
    }
  }

  void check() override {
    checker_.check_handles();
    const bool is_stalled = checker_.has_task_to_start() &&
                            std::ranges::any_of(processes_, &TasksProcess::is_waiting) &&
                            std::ranges::none_of(processes_, &TasksProcess::may_pause);
    const int starts = report.counts["started"];
    if (!is_stalled || starts != starts_) stalled_since_ = Instant::max();
    if (is_stalled) stalled_since_ = std::min(stalled_since_, world.now());
    starts_ = starts;
    if (world.now() - 200ms > stalled_since_) fail("a worker sleeps although a task could start");
  }

  std::unique_ptr<tasks::AddMachine> slow_producer_;
  std::size_t slow_call_ = 0;
  int starts_ = 0;
  Instant stalled_since_ = Instant::max();
};

// Some workers fail each task at once, and the others finish each task.
class BrokenMachines final : public QueueSimulation {
 public:
  explicit BrokenMachines(std::uint64_t seed)
      : QueueSimulation(seed, /*is_calm=*/true, /*has_groups=*/seed % 4 == 0) {
    setting_.has_names = true;
    ending = true;  // so that no call gives up
  }

  // With a sound worker, no task may be set aside. Without one, the batch must still end soon.
  SimReport run(bool has_sound_worker) {
    const std::int64_t retries = checker_.rules().retries;
    const Duration time = world.between(10ms, world.chance(1, 2) ? 2s : 30s);
    if (has_sound_worker) add_worker(tasks::End::Kind::finish, time);
    // Each broken worker may use one attempt.
    const auto broken = has_sound_worker ? std::min<std::int64_t>(retries, 2) : 1 + retries % 3;
    for (std::int64_t i = 0; i < broken; ++i) add_worker(tasks::End::Kind::fail, 5ms);
    set(checker_.keys().limit(), below(3));
    advance(1s);
    constexpr int kTasks = 10;
    for (int i = 0; i < kTasks; ++i)
      processes_.front().add({processes_.front().make_task("t" + std::to_string(i), "good")});
    const Instant end = world.now() + 20s + kTasks * (has_sound_worker ? time + 2s : 6s);
    for (advance(1s); !failed() && checker_.unfinished_task(); advance(500ms)) {
      if (world.now() > end) fail("the batch takes too long");
    }
    if (has_sound_worker && report.counts["set aside after a failure"] > 0)
      fail("a broken worker has set a sound task aside");
    return report;
  }

 private:
  void check() override { checker_.check_handles(); }

  void add_worker(tasks::End::Kind kind, Duration time) {
    processes_.emplace_back(setting_, weather_, 1 + below(3), checker_.rules().has_groups)
        .always(kind, time);
  }
};

SimReport run_with_sound_worker(std::uint64_t seed) {
  return BrokenMachines(seed).run(/*has_sound_worker=*/true);
}

SimReport run_stormy(std::uint64_t seed) {
  return StormyQueue(seed, /*has_groups=*/false).run();
}

SimReport run_stormy_groups(std::uint64_t seed) {
  return StormyQueue(seed, /*has_groups=*/true).run();
}

SimReport run_calm_groups(std::uint64_t seed) {
  return CalmQueue(seed, /*has_groups=*/true).run();
}

SimReport run_calm(std::uint64_t seed) {
  return CalmQueue(seed).run();
}

TEST(TasksSimulation, HoldsUnderFaults) {
  expect_no_violation(200, run_stormy,
                      {"finished",
                       "resumed",
                       "added again",
                       "conflict",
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

TEST(TasksSimulation, BrokenMachinesSetNoSoundTaskAside) {
  expect_no_violation(40, run_with_sound_worker, {"finished", "paused after a failure"});
}

TEST(TasksSimulation, ABatchEndsAlthoughAllWorkersFail) {
  expect_no_violation(
      40, [](std::uint64_t seed) { return BrokenMachines(seed).run(/*has_sound_worker=*/false); },
      {"set aside after a failure"});
}

TEST(TasksSimulation, HoldsWithGroups) {
  expect_no_violation(60, run_stormy_groups,
                      {"started in a group", "group refused", "right missing", "filled by a group",
                       "given back", "yielded", "sessions lost", "restored",
                       "started with a reservation", "reservation dropped"});
}

TEST(TasksSimulation, NobodyInAGroupOversleeps) {
  expect_no_violation(30, run_calm_groups, {"started in a group", "stopped"});
}

TEST(TasksGroupSimulation, FindsEachPlantedBug) {
  expect_bugs_found(300, run_stormy_groups,
                    {{PLANTED_BUG(tasks, group_without_option), "share a fence"},
                     {PLANTED_BUG(tasks, start_without_reservation), "share a fence"},
                     {PLANTED_BUG(tasks, leave_without_reservations), "outlasted the lock"},
                     {PLANTED_BUG(tasks, group_beyond_limit), "beyond the limit"},
                     {PLANTED_BUG(tasks, count_group_once), "outgrown"},
                     {PLANTED_BUG(tasks, nest_claims), "without the right"},
                     {PLANTED_BUG(tasks, group_after_refusal), "keeps sending"}});
  expect_bugs_found(
      20,
      [](std::uint64_t seed) {
        return CalmQueue(seed, /*has_groups=*/true).run_with_slow_producer_and_group();
      },
      {{PLANTED_BUG(tasks, group_passes_slow_add), "hidden below the head"}});
  expect_bugs_found(30, run_calm_groups,
                    {{PLANTED_BUG(tasks, group_blames_cluster), "a take has"}});
}

TEST(TasksSimulation, FindsEachPlantedBug) {
  expect_bugs_found(600, run_stormy,
                    {{PLANTED_BUG(tasks, acknowledge_lost_add), "never stored"},
                     {PLANTED_BUG(tasks, ignore_receipt), "added twice"},
                     {PLANTED_BUG(tasks, replace_queued_task), "changed the task"},
                     {PLANTED_BUG(tasks, drop_other_payload), "with another payload"},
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
  expect_bugs_found(40, run_with_sound_worker,
                    {{PLANTED_BUG(tasks, retry_own_failure), "a sound task aside"}});
  expect_bugs_found(50, run_calm,
                    {{PLANTED_BUG(tasks, keep_lost_handle), "outlasts"},
                     {PLANTED_BUG(tasks, sleep_through_new_task), "sleeps"}});
  expect_bugs_found(20, [](std::uint64_t seed) { return CalmQueue(seed).run_with_slow_producer(); },
                    {{PLANTED_BUG(tasks, hide_slow_add), "hidden below the head"}});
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
