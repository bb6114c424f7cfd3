#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "conclave/tasks/worker.h"

#include "tests/sim/recipes/recipe_process.h"
#include "tests/sim/recipes/tasks_checker.h"

namespace conclave::sim {

// What all processes of a run share.
struct TasksSetting {
  Simulation& simulation;
  TasksChecker& checker;
  // No call gives up, and no worker hangs.
  bool is_calm = false;
  bool may_lack_permission = false;
  bool has_names = false;  // Without names, all processes count as one worker; see restraint.h.
  std::function<void()> on_exit{};
  int sessions_lost = 0;
  int payloads = 0;
  int processes = 0;
};

// A process that adds tasks, and works on them in several threads. The payload says what a task
// does: most succeed in the end, some always fail, and some kill the process.
class TasksProcess final : public RecipeProcess {
 public:
  TasksProcess(TasksSetting& setting, Weather weather, std::uint64_t threads,
               bool group_starts = false);

  // `kind` is "good", "fails" or "kills".
  NewTask make_task(const std::string& id, const std::string& kind);
  void add(std::vector<NewTask> tasks);
  // From now on, each task takes this long, and then fails or finishes, whatever its payload says.
  void always(tasks::End::Kind kind, Duration time) { routine_ = {kind, time}; }
  void die();
  // Puts its tasks back, and exits.
  void stop();
  bool is_waiting() const;
  // Whether it may be in its pause after failures in a row.
  bool may_pause() const { return world_.now() < pauses_until_ && !executor_.crashed(); }
  bool is_adding() const { return adds_ > 0 && !executor_.crashed(); }
  bool is_stopping() const { return is_stopping_ && !executor_.crashed(); }

 private:
  struct Thread {
    std::stop_source stop{};
    std::shared_ptr<tasks::Attempt> attempt{};
    bool is_waiting = false;
  };

  void after(Duration pause, std::function<void()> action);
  AsyncOptions draw_timeout();
  void rest(Thread& thread);
  void take(Thread& thread);
  void on_no_task(const Error& error, const tasks::TakeConfig& config, Instant asked_at);
  void work(Thread& thread);
  void step(Thread& thread);
  tasks::End draw_end(const tasks::Attempt& attempt);
  void end(Thread& thread, const tasks::End& how);
  void drop(Thread& thread);
  void leave();

  TasksSetting& setting_;
  TasksChecker& checker_;
  std::shared_ptr<tasks::Worker> worker_;
  std::list<Thread> threads_;
  std::optional<std::pair<tasks::End::Kind, Duration>> routine_;
  int failures_ = 0;  // in a row
  Instant pauses_until_{};
  int adds_ = 0;
  bool is_stopping_ = false;
};

}  // namespace conclave::sim
