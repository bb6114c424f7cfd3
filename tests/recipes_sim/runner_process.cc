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
    : RecipeProcess(setting.simulation.server, weather, false, setting.sessions_lost),
      setting_(setting),
      simulation_(setting.simulation),
      host_(host) {
  executor_.set_wall_clock_error(host.clock_error);
  config_.demand = {.name = "s",
                    .zone = host.zone,
                    .id = host.id,
                    .durable = true,
                    .info = {.label = {},
                             .host = host.machine_id,
                             .pid = static_cast<std::int64_t>(world_.random().below(1 << 30))},
                    .limit = SemaphoreLimit{{2}, Share{1}, 0, 1'000'000}};
  if (!host.pinned) return;
  config_.demand.pin = {.machine = host.machine_id,
                        .token = std::to_string(world_.random().next())};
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
        if (auto saved = host_.saved_run()) return resume(*std::move(saved));
        ask_for_permit();
      },
      nullptr);
}

void RunnerProcess::ask_for_permit() {
  permit_ = semaphore::make_permit(session_, config_);
  permit_->start([this](const Result<void>& granted) { on_permit(granted); },
                 [this] {
                   queued_ = true;
                   if (config_.terms->store_full) simulation_.count("waits for room");
                 });
}

void RunnerProcess::on_permit(const Result<void>& granted) {
  if (!granted) {
    if (queued_ && machine::is_store_full(granted.error())) {
      simulation_.fail("a full store has ended the wait of " + host_.id);
    }
    if (granted.error().code == Errc::refused) simulation_.count("refused");
    return exit();
  }
  if (host_.pinned) {
    permit_.reset();
    return resume(host_.new_run(config_.demand.pin.token));
  }
  if (const KeyValue* own = simulation_.server.store().find(permit_->key())) {
    lineage_ = lineage_of(semaphore::Holder::decode(semaphore::Keys("s"), *own).value());
  }
  start_command();
}

void RunnerProcess::resume(runner::PinnedRun run) {
  const auto ignore = [](const std::string&) {};
  pinned_.emplace(runner::Host{host_.disk, executor_, ignore, ignore}, std::move(run),
                  config_.demand.info, "the permit");
  run_keeper(pinned_->resume().value(), [this](const Result<void>& ended) { on_ended(ended); });
}

void RunnerProcess::run_keeper(runner::PinnedHost::Keeper keeper,
                               std::function<void(Result<void>)> on_end) {
  using Keeper = semaphore::PermitKeeper;
  const auto driver = std::make_shared<machine::OperationDriver<Keeper>>(
      client_, std::move(keeper), std::move(on_end), [this](const Keeper::Fact& fact) {
        if (std::holds_alternative<Keeper::Reinstated>(fact)) simulation_.count("reinstated");
        pinned_.value().on_fact(fact);
      });
  keeper_ = driver;
  driver->start();
}

void RunnerProcess::on_ended(const Result<void>& ended) {
  runner::PinnedHost& pinned = pinned_.value();
  const Result<bool> held = pinned.on_ended(ended);
  if (!held && held.error().code != Errc::not_held) simulation_.fail(held.error().message);
  if (!held) client_.txn(pinned.receipt_removal(), executor_.now() + 5s, [](const auto&) {});
  if (!held || !*held) {
    simulation_.count(held ? "recorded" : "taken");
    return exit();
  }
  lineage_ = lineage_of(pinned.holder());
  if (pinned.holder().create_revision == 0) simulation_.fail(lineage_ + " has no fence");
  run_keeper(pinned.keep(), [this](const Result<void>& kept) {
    kept_ = kept;
    if (runs_command() && !setting_.released.contains(lineage_)) {
      simulation_.fail("the pinned command of " + lineage_ +
                       " is ended, and nobody has released it");
    }
  });
  start_command();
}

void RunnerProcess::start_command() {
  const Instant now = executor_.now();
  const bool limited = !simulation_.ending && world_.chance(1, 6);
  KillSchedule schedule(2s, host_.pinned ? Instant::max() : lock_->valid_until(),
                        limited ? now + world_.between(1s, 4s) : Instant::max());
  if (schedule.decide(now).action != KillSchedule::Action::wait) return exit();
  setting_.ended_overdue.erase(lineage_);
  if (!lineage_.empty()) setting_.in_mid_work.insert(lineage_);
  schedule_ = schedule;
  simulation_.count("commands");
  if (!simulation_.ending && world_.chance(1, 12)) {
    end_.error_number = ENOENT;
    world_.after(0ms, [this] { end_command(0, false); });
    return;
  }
  end_.started = true;
  work_ends_at_ = world_.now() + world_.between(100ms, simulation_.ending ? 1s : 10s);
  world_.after(0ms, [this] { guard(); });
}

// Guardian and command go on while the runner's process is paused.
void RunnerProcess::guard() {
  if (!schedule_) return;
  const Instant now = executor_.now();
  if (!executor_.paused()) {
    const bool lost =
        host_.pinned ? !kept_ : lock_->lost().stop_requested() || permit_->lost().stop_requested();
    if (lost) schedule_->end(EndCause::lost, now);
    if (!host_.pinned) schedule_->extend(lock_->valid_until());
  }
  const KillSchedule::Action action = schedule_->decide(now).action;
  if (action == KillSchedule::Action::kill) return end_command(W_EXITCODE(0, SIGKILL), false);
  if (action == KillSchedule::Action::terminate) return terminate_command();
  if (world_.now() >= std::max(work_ends_at_, setting_.commands_last_until)) {
    return end_command(W_EXITCODE(!simulation_.ending && world_.chance(1, 4) ? 3 : 0, 0), true);
  }
  if (host_.pinned && kept_ && !simulation_.ending && world_.chance(1, 40)) {
    const runner::PermitFiles files = host_.saved_run().value().files(host_.disk);
    files.save_checkpoint(std::to_string(world_.random().next())).value();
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
  if (by_itself && !result.frees)
    simulation_.fail(lineage_ + " has ended by itself, and stays held");
  if (!result.frees) simulation_.count("kept");
  if (!kept_) return on_ended(kept_);
  if (result.is_pause()) return exit();
  if (pinned_) {
    if (result.is_success() &&
        simulation_.server.store().find(pinned_->holder().timer) == nullptr) {
      setting_.ended_overdue.insert(lineage_);
      simulation_.count("overdue");
    }
    return run_keeper(pinned_->finish(result),
                      [this](const Result<void>& ended) { on_ended(ended); });
  }
  if (!result.frees) return exit();
  if (!result.is_success()) config_.terms->run_end = semaphore::RunEnd::unfinished;
  permit_->release(executor_.now() + 5s, [this](const Result<void>&) { exit(); });
}

void RunnerProcess::exit() {
  if (std::exchange(ended_, true)) return;
  keeper_.reset();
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
