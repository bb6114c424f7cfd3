#include "tests/recipes_sim/runner_process.h"

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <utility>
#include <variant>

#include <sys/wait.h>

#include "conclave/session/turn/turn.h"

namespace conclave::sim {

using namespace std::chrono_literals;

std::string lineage_of(const semaphore::Holder& holder) {
  return holder.id + " since " + std::to_string(holder.info.since_ms);
}

RunnerProcess::RunnerProcess(RunnerSetting& setting, RunnerHost& host, Weather weather)
    : RecipeProcess(setting.server, weather, false, setting.tally.sessions_lost),
      setting_(setting),
      host_(host) {
  config_.demand = {.name = "s",
                    .zone = host.zone,
                    .id = host.id,
                    .durable = true,
                    .info = {.label = {},
                             .host = host.machine,
                             .pid = static_cast<std::int64_t>(world_.random().below(1 << 30))},
                    .limit = SemaphoreLimit{{2}, Share{1}, 0, 1'000'000}};
  if (!host.pinned) return;
  config_.demand.pin = {.machine = host.machine, .token = std::to_string(world_.random().next())};
  config_.hold_for = 6s;
}

void RunnerProcess::start() {
  if (!has_session()) {
    executor_.run_at(executor_.now() + 200ms, [this] { start(); });
    return;
  }
  lock_ = session::make_turn(
      session_, {.name = semaphore::Keys("s").user_lock(host_.id), .kind = "lock", .value = {}});
  lock_->start(
      [this](const Result<void>& granted) {
        if (!granted) return exit();
        if (host_.run) return keep(*host_.run);
        ask_for_permit();
      },
      nullptr);
}

void RunnerProcess::ask_for_permit() {
  permit_ = semaphore::make_permit(session_, config_);
  permit_->start([this](const Result<void>& granted) { on_permit(granted); },
                 [this] {
                   queued_ = true;
                   if (config_.terms->store_full) ++setting_.tally.waits_for_room;
                 });
}

void RunnerProcess::on_permit(const Result<void>& granted) {
  if (!granted) {
    if (queued_ && machine::is_store_full(granted.error())) {
      setting_.fail("a full store has ended the wait of " + host_.id);
    }
    if (granted.error().code == Errc::refused) ++setting_.tally.refused;
    return exit();
  }
  if (host_.pinned) {
    permit_.reset();
    return keep({.name = "s", .holder = {.id = host_.id, .pin = config_.demand.pin}});
  }
  if (const KeyValue* own = setting_.server.store().find(permit_->key())) {
    lineage_ = lineage_of(semaphore::Holder::decode(semaphore::Keys("s"), *own).value());
  }
  start_command();
}

void RunnerProcess::keep(runner::PinnedRun run) {
  keeper_ = std::make_shared<runner::PinKeeper>(
      client_, runner::PinMachine(std::move(run), config_.demand.info, host_.checkpoint),
      [this](const runner::PinFact& fact) { on_fact(fact); });
  keeper_->start();
}

void RunnerProcess::on_fact(const runner::PinFact& fact) {
  if (const auto* held = std::get_if<runner::PinHeld>(&fact)) {
    // As on a real disk, the run passes through its text.
    host_.run = runner::PinnedRun::decode(held->run.encode()).value();
    if (held->checkpoint) host_.checkpoint = held->checkpoint;
    lineage_ = lineage_of(held->run.holder);
    if (!began_ && !held->run.result) start_command();
  } else if (std::holds_alternative<runner::PinReinstated>(fact)) {
    ++setting_.tally.reinstated;
  } else if (std::holds_alternative<runner::PinRecorded>(fact)) {
    ++setting_.tally.recorded;
    if (host_.run.value().result.value().frees) {
      host_.run.reset();
      host_.checkpoint.reset();
    } else {
      host_.run.value().result.reset();
    }
    exit();
  } else if (std::holds_alternative<runner::PinTaken>(fact)) {
    ++setting_.tally.taken;
    if (runs_command() && !setting_.released.contains(lineage_)) {
      setting_.fail("the pinned command of " + lineage_ + " is ended, and nobody has released it");
    }
    taken_ = true;
    host_.run.reset();
    host_.checkpoint.reset();
    if (!runs_command()) exit();
  }
}

void RunnerProcess::start_command() {
  began_ = true;
  const Instant now = executor_.now();
  const bool limited = !setting_.healed && world_.chance(1, 6);
  KillSchedule schedule(2s, host_.pinned ? Instant::max() : lock_->valid_until(),
                        limited ? now + world_.between(1s, 4s) : Instant::max());
  if (schedule.decide(now).action != KillSchedule::Action::wait) return exit();
  setting_.ended_overdue.erase(lineage_);
  if (!lineage_.empty()) setting_.in_mid_work.insert(lineage_);
  schedule_ = schedule;
  ++setting_.tally.commands;
  if (!setting_.healed && world_.chance(1, 12)) {
    end_.error_number = ENOENT;
    world_.after(0ms, [this] { end_command(0, false); });
    return;
  }
  end_.started = true;
  work_ends_at_ = world_.now() + world_.between(100ms, setting_.healed ? 1s : 10s);
  world_.after(0ms, [this] { guard(); });
}

// Guardian and command go on while the runner's process is paused.
void RunnerProcess::guard() {
  if (!schedule_) return;
  const Instant now = executor_.now();
  if (!executor_.paused()) {
    const bool lost =
        host_.pinned ? taken_ : lock_->lost().stop_requested() || permit_->lost().stop_requested();
    if (lost) schedule_->end(EndCause::lost, now);
    if (!host_.pinned) schedule_->extend(lock_->valid_until());
  }
  const KillSchedule::Action action = schedule_->decide(now).action;
  if (action == KillSchedule::Action::kill) return end_command(W_EXITCODE(0, SIGKILL), false);
  if (action == KillSchedule::Action::terminate) return terminate_command();
  if (world_.now() >= std::max(work_ends_at_, setting_.commands_last_until)) {
    return end_command(W_EXITCODE(!setting_.healed && world_.chance(1, 4) ? 3 : 0, 0), true);
  }
  if (host_.pinned && !taken_ && !setting_.healed && world_.chance(1, 40)) {
    host_.checkpoint = std::to_string(world_.random().next());
    executor_.post([this] { keeper_->set_checkpoint(host_.checkpoint.value_or("")); });
  }
  world_.after(100ms, [this] { guard(); });
}

void RunnerProcess::signal() {
  if (!schedule_ || !end_.started) return;
  end_.signal = SIGTERM;
  terminate_command();
}

// A command that tidies up may exit with any status.
void RunnerProcess::terminate_command() {
  const int statuses[] = {W_EXITCODE(0, SIGTERM), W_EXITCODE(0, 0), W_EXITCODE(1, 0)};
  end_command(statuses[world_.random().below(3)], false);
}

void RunnerProcess::end_command(int wait_status, bool by_itself) {
  if (!schedule_) return;
  end_.wait_status = wait_status;
  end_.cause = schedule_->cause();
  schedule_.reset();
  if (by_itself) setting_.in_mid_work.erase(lineage_);
  executor_.post([this, by_itself] { conclude(by_itself); });
}

void RunnerProcess::conclude(bool by_itself) {
  if (ended_) return;
  const runner::RunResult result = runner::result_of({.end = end_, .durable = true});
  if (by_itself && !result.frees) setting_.fail(lineage_ + " has ended by itself, and stays held");
  if (!result.frees) ++setting_.tally.kept;
  if (result.is_pause() || taken_) return exit();
  if (host_.pinned) {
    runner::PinnedRun& run = host_.run.value();
    run.result = result;
    if (result.is_success() && run.holder.is_overdue(executor_.wall_clock_ms())) {
      setting_.ended_overdue.insert(lineage_of(run.holder));
      ++setting_.tally.overdue;
    }
    return keeper_->finish(result);
  }
  if (!result.frees) return exit();
  if (!result.is_success()) config_.terms->run_end = semaphore::RunEnd::unfinished;
  permit_->release(executor_.now() + 5s, [this](const Result<void>&) { exit(); });
}

void RunnerProcess::exit() {
  if (std::exchange(ended_, true)) return;
  if (keeper_) keeper_->stop();
  executor_.post([this] {
    session_->close({Errc::session_lost, "closed"}, [](const Result<void>&) {});
  });
  world_.after(100ms, [this] { executor_.crash(); });
}

void RunnerProcess::power_off() {
  ended_ = true;
  schedule_.reset();
  executor_.crash();
}

}  // namespace conclave::sim
