#include "tests/sim/recipes/tasks_process.h"

#include <algorithm>
#include <iostream>
#include <utility>

#include "conclave/tasks/add_machine.h"

#include "tests/sim/recipes/seeds.h"

namespace conclave::sim {

using namespace std::chrono_literals;

namespace {

// For the replay of one seed.
void narrate(const World& world, const std::string& what) {
  if (is_replay())
    std::cout << (world.now().time_since_epoch() - 1h) / 1ms << " ms, " << what << "\n";
}

void narrate(const World& world, const tasks::Attempt& attempt, const std::string& what) {
  narrate(world, attempt.state().payload + " in " + attempt.state().slot + ": " + what);
}

}  // namespace

TasksProcess::TasksProcess(TasksSetting& setting, Weather weather, std::uint64_t threads,
                           bool group_starts)
    : RecipeProcess(setting.simulation.server, weather, setting.is_calm, setting.sessions_lost),
      setting_(setting),
      checker_(setting.checker),
      threads_(threads) {
  const QueueRules& rules = checker_.rules();
  executor_.set_wall_clock_error(world_.between(-rules.clock_error_max, rules.clock_error_max));
  const int pid = setting.has_names ? ++setting.processes : 0;
  worker_ = std::make_shared<tasks::Worker>(
      client_, tasks::WorkerConfig{
                   .name = rules.name,
                   .options = {.retries = rules.retries,
                               .retry_pause = rules.retry_pause,
                               .group_starts = group_starts},
                   .owner = {.label = "", .host = "host" + std::to_string(pid % 3), .pid = pid},
                   .done_bounds = rules.done_bounds});
  for (Thread& thread : threads_) rest(thread);
}

NewTask TasksProcess::make_task(const std::string& id, const std::string& kind) {
  return {id, id + "#" + std::to_string(++setting_.payloads) + "-" + kind};
}

void TasksProcess::add(std::vector<NewTask> tasks) {
  if (is_stopping_) return;
  ++adds_;
  executor_.post([this, tasks = std::move(tasks)] {
    std::stop_source stop;
    const AddOptions options{.skip_done = world_.chance(1, 3),
                             .max_backlog = checker_.rules().max_backlog,
                             .stop = stop.get_token(),
                             .timeout = *draw_timeout().deadline - executor_.now()};
    const std::size_t call = checker_.adds(tasks, options.skip_done);
    narrate(world_, "adding " + std::to_string(tasks.size()) + " from " + tasks.front().payload);
    const auto machine = std::make_shared<tasks::AddMachine>(
        checker_.rules().name, tasks, options, executor_.now(), world_.random().next());
    machine::start_txn_loop(
        client_, machine, options.stop,
        [this, call, first = tasks.front().payload](const Result<AddReport>& report) {
          --adds_;
          if (!report) return setting_.simulation.fail("an add has no report");
          narrate(world_,
                  "added from " + first + ": " + (report->error ? report->error->message : "ok"));
          checker_.added(call, *report);
        });
    if (!setting_.is_calm && world_.chance(1, 20))
      after(world_.between(0ms, 20ms), [stop]() mutable { stop.request_stop(); });
  });
}

void TasksProcess::die() {
  if (executor_.crashed()) return;
  for (const Thread& thread : threads_) {
    if (thread.attempt) narrate(world_, *thread.attempt, "the process dies");
  }
  checker_.dies(executor_);
  executor_.crash();
  setting_.on_exit();
}

void TasksProcess::stop() {
  if (std::exchange(is_stopping_, true)) return;
  executor_.post([this] {
    for (Thread& thread : threads_) thread.stop.request_stop();
  });
}

bool TasksProcess::is_waiting() const {
  return !executor_.crashed() && std::ranges::any_of(threads_, &Thread::is_waiting);
}

void TasksProcess::after(Duration pause, std::function<void()> action) {
  executor_.run_at(executor_.now() + pause, std::move(action));
}

AsyncOptions TasksProcess::draw_timeout() {
  const bool is_short = !setting_.is_calm && world_.chance(1, 4);
  return {.deadline = executor_.now() + (is_short ? world_.between(1ms, 4s) : Task::kTimeout)};
}

void TasksProcess::rest(Thread& thread) {
  after(world_.between(1ms, 100ms), [this, &thread] { take(thread); });
}

void TasksProcess::take(Thread& thread) {
  if (is_stopping_) {
    threads_.remove_if([&](const Thread& each) { return &each == &thread; });
    if (threads_.empty()) leave();
    return;
  }
  if (!has_session()) return rest(thread);
  checker_.works_under(session_->lease(), executor_, worker_->config().options.group_starts);
  std::uint64_t kind =
      setting_.is_calm || setting_.simulation.ending ? 9 : world_.random().below(10);
  if (setting_.is_calm && checker_.rules().has_groups && world_.chance(1, 4)) kind = 2;
  tasks::TakeConfig config{.only_if_free = kind == 0, .until_empty = kind == 1};
  if (kind == 0) config.deadline = executor_.now() + 5s;
  if (kind == 2) config.deadline = executor_.now() + world_.between(1ms, 2s);
  thread.stop = {};
  thread.is_waiting = true;
  worker_->take(session_, config, thread.stop.get_token(),
                [this, &thread, config, asked_at = world_.now()](const auto& taken) {
                  thread.is_waiting = false;
                  if (!taken) {
                    on_no_task(taken.error(), config, asked_at);
                    return rest(thread);
                  }
                  thread.attempt = *taken;
                  narrate(world_, *thread.attempt, "taken");
                  checker_.granted(thread.attempt, executor_);
                  work(thread);
                });
  // A take leaves a group in the middle of its start mostly by a stop.
  if (kind != 3 && !(checker_.rules().has_groups && kind >= 4 && kind <= 5)) return;
  const Duration longest = world_.chance(1, 2) ? 20ms : 2s;
  after(world_.between(0ms, longest), [stop = thread.stop]() mutable { stop.request_stop(); });
}

void TasksProcess::on_no_task(const Error& error, const tasks::TakeConfig& config,
                              Instant asked_at) {
  const Errc code = error.code;
  if (code == Errc::not_found && config.until_empty) return checker_.found_empty(asked_at);
  if (code == Errc::permission_denied && setting_.may_lack_permission) return;
  const bool is_over = code == Errc::timed_out || (code == Errc::unavailable && !setting_.is_calm);
  if (code == Errc::cancelled || code == Errc::session_lost ||
      (is_over && config.deadline != Instant::max()) ||
      (code == Errc::would_block && config.only_if_free))
    return;
  setting_.simulation.fail("a take has ended with: " + error.message);
}

void TasksProcess::work(Thread& thread) {
  if (routine_) {
    const tasks::End how{.kind = routine_->first, .reason = "as always"};
    return after(routine_->second, [this, &thread, how] { end(thread, how); });
  }
  Duration longest = world_.chance(1, 2) ? 5ms : 500ms;
  if (!setting_.simulation.ending && world_.chance(1, 15))
    longest = !setting_.is_calm && world_.chance(1, 4) ? 30s : 6s;
  after(world_.between(0ms, longest), [this, &thread] { step(thread); });
}

void TasksProcess::step(Thread& thread) {
  tasks::Attempt& attempt = *thread.attempt;
  // Half of the workers do not look before they write.
  if (!attempt.valid() && world_.chance(1, 2)) return drop(thread);
  if (is_stopping_) return end(thread, {.kind = tasks::End::Kind::put_back});
  if (world_.chance(2, 5)) {
    const std::string checkpoint = checker_.saves(attempt);
    return attempt.save_checkpoint(checkpoint, draw_timeout(),
                                   [this, &thread, checkpoint](const Result<void>& saved) {
                                     checker_.saved(checkpoint, saved);
                                     work(thread);
                                   });
  }
  if (attempt.state().payload.ends_with("kills")) return die();
  if (world_.chance(1, 30)) return drop(thread);
  if (!setting_.is_calm && world_.chance(1, 30)) {
    narrate(world_, attempt, "hangs");
    checker_.hangs(attempt);
    attempt.claim()->expect_heartbeat(100ms, nullptr);
    return after(world_.between(50ms, 1s), [this, &thread] { step(thread); });
  }
  end(thread, draw_end(attempt));
}

tasks::End TasksProcess::draw_end(const tasks::Attempt& attempt) {
  if (world_.chance(attempt.state().payload.ends_with("bounces") ? 8 : 1, 10))
    return {.kind = tasks::End::Kind::put_back};
  if (attempt.state().payload.ends_with("fails") || world_.chance(1, 8)) {
    const std::string reason = "fence " + std::to_string(attempt.claim()->fence().revision);
    return {.kind = tasks::End::Kind::fail,
            .reason = reason,
            .output = world_.chance(1, 2) ? "log of " + reason : ""};
  }
  tasks::End finish;
  if (world_.chance(3, 4)) finish.writes.success.emplace_back(TasksChecker::result_of(attempt));
  if (world_.chance(1, 20)) finish.writes.compares.push_back(exists("nothing"));
  return finish;
}

void TasksProcess::end(Thread& thread, const tasks::End& how) {
  checker_.ends(*thread.attempt, how);
  narrate(world_, *thread.attempt, "ends as kind " + std::to_string(static_cast<int>(how.kind)));
  thread.attempt->end(how, draw_timeout(), [this, &thread, how](const Result<TxnResult>& result) {
    narrate(world_, *thread.attempt, result ? "ended" : result.error().message);
    checker_.ended(*thread.attempt, result);
    const Errc code = result ? Errc::not_held : result.error().code;
    if (result && how.kind == tasks::End::Kind::finish) failures_ = 0;
    if (code == Errc::not_held && how.kind == tasks::End::Kind::fail && ++failures_ >= 3)
      pauses_until_ = world_.now() + checker_.rules().retry_pause + 100ms;
    if (code == Errc::not_held) return drop(thread);
    if (code == Errc::mismatch) return work(thread);
    // A store that has forgotten the task may never tell the outcome.
    if (code == Errc::unknown_outcome && (!is_stopping_ || thread.attempt->claim()->is_lost()) &&
        world_.chance(1, 4))
      return drop(thread);
    // Repeating a finish whose condition fails cannot settle a lost request; see task.h.
    if (code == Errc::unknown_outcome && is_stopping_ && !how.writes.compares.empty())
      return end(thread, {.kind = tasks::End::Kind::put_back});
    after(world_.between(1ms, 500ms), [this, &thread, how] { end(thread, how); });
  });
}

void TasksProcess::drop(Thread& thread) {
  const auto attempt = std::exchange(thread.attempt, nullptr);
  narrate(world_, *attempt, attempt->valid() ? "dropped while valid" : "dropped");
  checker_.drops(*attempt);
  attempt->drop(executor_.now() + 1s, [this, &thread] { rest(thread); });
}

void TasksProcess::leave() {
  worker_->close([this] {
    const auto exit = [this](const Result<void>&) {
      setting_.simulation.count("stopped");
      executor_.crash();
      setting_.on_exit();
    };
    if (!session_) return exit({});
    session_->close(session::closed_session_error(), exit);
  });
}

}  // namespace conclave::sim
