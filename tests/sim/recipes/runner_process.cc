#include "tests/sim/recipes/runner_process.h"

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

namespace {

runner::SemaphoreHostOptions options_for(const RunnerHost& host, bool resume_only) {
  return {
      .name = "s",
      .permit = {.zone = host.zone,
                 .id = host.id,
                 .durable = true,
                 .hold_for = host.pinned ? 6s : 0s,
                 .pin = {.machine = host.pinned ? host.machine_id : ""}},
      .limit = {.total = Share{2}, .zone = std::optional(Share{1}), .failure_budget = 1'000'000},
      .pinned = host.pinned,
      .resume_only = resume_only,
      .endpoints = "store"};
}

void ignore_line(const std::string& /*line*/) {}

}  // namespace

RunnerProcess::RunnerProcess(RunnerSetting& setting, RunnerHost& host, Weather weather,
                             std::optional<Duration> timeout, bool resume_only)
    : SupervisedProcess(setting.simulation.server, weather, setting.sessions_lost,
                        "the permit of s", setting.simulation.world.between(2s, 6s), timeout),
      setting_(setting),
      simulation_(setting.simulation),
      host_(host),
      ports_{host.disk, executor_, ignore_line, ignore_line},
      info_{.label = {},
            .host = host.machine_id,
            .pid = static_cast<std::int64_t>(world_.random().below(1 << 30))},
      machine_(ports_, *this, options_for(host, resume_only), host.machine_id, "work",
               world_.random().next()) {
  executor_.set_wall_clock_error(host.clock_error);
}

void RunnerProcess::attempt(Instant opened_at) {
  if (wait_.is_after_outage()) simulation_.count("waits after an outage");
  take(machine_.start(wait_.is_after_outage(), opened_at));
}

void RunnerProcess::on_wait_failed(const runner::Outcome& outcome) {
  using Obstacle = runner::SemaphoreHostMachine::Obstacle;
  const Error error = outcome.failed_wait.value_or(Error{Errc::timed_out, "timed out"});
  if (outcome.status == 0) simulation_.fail("a failed wait of " + host_.id + " exits with 0");
  if (machine_.obstacle() == Obstacle::nothing_to_resume) {
    simulation_.count("nothing to resume");
  } else if (error.code == Errc::refused) {
    simulation_.count("refused");
  } else if (wait_.is_over(executor_.now())) {
    simulation_.count("timed out");
  } else if (error.code == Errc::not_held && setting_.released_at[host_.id] >= asked_at_) {
    // The permit was granted, and released by an operator before the process had learnt of it.
    simulation_.count("released before its answer");
  } else if (setting_.loses_history &&
             (error.code == Errc::not_found || error.code == Errc::not_held)) {
    simulation_.count("the store has lost the semaphore");
  } else {
    simulation_.fail("the wait of " + host_.id + " has ended before its time: " + error.message);
  }
  exit();
}

void RunnerProcess::take(Step step) {
  switch (step) {
    case Step::read:
      return client_.get(semaphore::picture_request(semaphore::Keys("s")), executor_.now() + 5s,
                         [this](const Result<GetResult>& answer) {
                           take(machine_.on_read(answer, session_->valid()));
                         });
    case Step::pause:
      return pause(machine_.pause_length(),
                   [this](const Result<void>& paused) { take(machine_.on_paused(paused)); });
    case Step::lock_id:
      return lock_id();
    case Step::request:
      return ask_for_permit();
    case Step::confirm:
      pinned_.emplace(ports_, machine_.run(), info_, machine_.what());
      return run_keeper(pinned_->resume().value(), [this](const Result<void>& ended) {
        take(machine_.on_confirmed(on_keeper_ended(ended), session_->valid()));
      });
    case Step::held:
      return on_held();
    case Step::failed:
      return on_no_turn(machine_.error());
  }
}

// A single try gives the store 5 s to answer.
Instant RunnerProcess::attempt_deadline() const {
  return wait_.tries_once() ? executor_.now() + 5s : wait_.deadline().value_or(Instant::max());
}

void RunnerProcess::lock_id() {
  session::TurnConfig config{.name = machine_.id_lock(), .value = {}};
  config.only_if_free = wait_.tries_once();
  config.deadline = attempt_deadline();
  lock_ = session::make_turn(session_, std::move(config));
  lock_->start([this](const Result<void>& locked) { take(machine_.on_id_locked(locked)); },
               nullptr);
}

Result<bool> RunnerProcess::try_lock(const std::string& token) {
  unlock();
  for (const auto& [process, locked] : host_.locked_tokens) {
    if (locked != token) continue;
    simulation_.count("in use on this host");
    return false;
  }
  host_.locked_tokens[this] = token;
  return true;
}

void RunnerProcess::ask_for_permit() {
  semaphore::PermitConfig config =
      semaphore::permit_config("s", {.limit = machine_.first_limit()}, machine_.permit_options())
          .value();
  config.demand.info = info_;
  config.only_if_free = wait_.tries_once();
  config.deadline = attempt_deadline();
  terms_ = config.terms;
  queued_ = false;
  asked_at_ = world_.now();
  permit_ = semaphore::make_permit(session_, std::move(config));
  permit_->start(
      [this](const Result<void>& granted) {
        // Only the deadline may end a wait for room, because the next attempt queues at the back.
        if (!granted && queued_ && machine::is_store_full(granted.error()) &&
            !wait_.is_over(executor_.now())) {
          simulation_.fail("a full store has ended the wait of " + host_.id);
        }
        if (!granted) return take(machine_.on_permit(granted.error()));
        take(machine_.on_permit(terms_->taken_over_from));
      },
      [this] {
        queued_ = true;
        if (terms_->store_full) simulation_.count("waits for room");
      });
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

Result<bool> RunnerProcess::on_keeper_ended(const Result<void>& ended) {
  runner::PinnedHost& pinned = pinned_.value();
  Result<bool> held = pinned.on_ended(ended);
  if (!held && held.error().code != Errc::not_held) simulation_.fail(held.error().message);
  if (!held) client_.txn(pinned.receipt_removal(), executor_.now() + 5s, [](const auto&) {});
  if (!held || !*held) simulation_.count(held ? "recorded" : "taken");
  return held;
}

void RunnerProcess::on_held() {
  if (!host_.pinned) {
    const KeyValue* own = simulation_.server.store().find(permit_->key());
    lineage_ = own == nullptr
                   ? ""
                   : lineage_of(semaphore::Holder::decode(semaphore::Keys("s"), *own).value());
    return start_command();
  }
  runner::PinnedHost& pinned = pinned_.value();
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

bool RunnerProcess::is_lost() const {
  return host_.pinned ? !kept_ : lock_->lost().stop_requested() || permit_->lost().stop_requested();
}

// If too little of the lease is left, the supervisor waits until the lease is renewed or lost.
void RunnerProcess::start_command() {
  if (is_lost()) return on_no_turn({Errc::session_lost, "no answer from the cluster in time"});
  const Instant now = executor_.now();
  const bool limited = !simulation_.ending && world_.chance(1, 6);
  KillSchedule schedule(session_config_.ttl, host_.pinned ? Instant::max() : lock_->valid_until(),
                        limited ? now + world_.between(1s, 4s) : Instant::max());
  if (schedule.decide(now).action != KillSchedule::Action::wait) {
    executor_.run_at(now + 50ms, [this] { start_command(); });
    return;
  }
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
    if (is_lost()) schedule_->end(EndCause::lost, now);
    if (!host_.pinned) schedule_->extend(lock_->valid_until());
  }
  const KillSchedule::Action action = schedule_->decide(now).action;
  if (action == KillSchedule::Action::kill) return end_command(W_EXITCODE(0, SIGKILL), false);
  if (action == KillSchedule::Action::terminate) return terminate_command();
  if (world_.now() >= std::max(work_ends_at_, setting_.commands_last_until)) {
    return end_command(W_EXITCODE(!simulation_.ending && world_.chance(1, 4) ? 3 : 0, 0), true);
  }
  if (host_.pinned && kept_ && !simulation_.ending && world_.chance(1, 40)) {
    const runner::PermitFiles files = machine_.run().files(host_.disk);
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
  has_ended_by_itself_ = by_itself;
  if (by_itself) setting_.in_mid_work.erase(lineage_);
  executor_.post([this] {
    const runner::Report report = runner::report_of(end_, "work", is_lost() ? what_ : "");
    const EndStep step = machine_.on_command_end(end_, report.outcome, is_lost());
    if (!machine_.result().frees) {
      simulation_.count("kept");
      if (has_ended_by_itself_) simulation_.fail(lineage_ + " has ended by itself, and stays held");
    }
    take(step);
  });
}

void RunnerProcess::take(EndStep step) {
  switch (step) {
    case EndStep::settle:
      executor_.run_at(executor_.now() + world_.between(0ms, 300ms), [this] {
        take(machine_.on_settled(is_lost() ? runner::Settled::lost : runner::Settled::yes, 0));
      });
      return;
    case EndStep::record:
      return record();
    case EndStep::give_up:
      if (host_.pinned) return take(machine_.on_given_up(on_keeper_ended(kept_).error(), false));
      return take(machine_.on_given_up(Error{Errc::not_held, "it is lost"}, permit_->valid()));
    case EndStep::exit:
      check_exit_status();
      return exit();
  }
}

void RunnerProcess::record() {
  const runner::RunResult result = machine_.result();
  const auto go_on = [this](const Result<void>& recorded) { take(machine_.on_recorded(recorded)); };
  if (!host_.pinned) {
    if (!result.frees) return go_on({});
    if (!result.is_success()) terms_->run_end = semaphore::RunEnd::unfinished;
    if (result.is_stopped) terms_->run_end = semaphore::RunEnd::paused;
    return permit_->release(executor_.now() + 5s, go_on);
  }
  const auto on_end = [this, go_on](const Result<void>& ended) {
    const Result<bool> recorded = on_keeper_ended(ended);
    go_on(recorded ? Result<void>() : recorded.error());
  };
  if (!kept_) return on_end(kept_);
  runner::PinnedHost& pinned = pinned_.value();
  if (result.is_success() && simulation_.server.store().find(pinned.holder().timer) == nullptr) {
    setting_.ended_overdue.insert(lineage_);
    simulation_.count("overdue");
  }
  run_keeper(pinned.finish(result), on_end);
}

// A script takes status 0 to mean that the work is done and the permit is free. Only a command that
// has handled a signal may say so by itself.
void RunnerProcess::check_exit_status() {
  const int status = machine_.outcome().status;
  simulation_.count("exit status " + std::to_string(status));
  if (status != 0) return;
  if (!has_ended_by_itself_ || end_.wait_status != 0) {
    return simulation_.fail(lineage_ + " has not succeeded, and exits with 0");
  }
  // Another host may have taken the permit over meanwhile, under a key of its own.
  const std::string& key = host_.pinned ? pinned_.value().holder().key : permit_->key();
  if (simulation_.server.store().find(key) != nullptr && !setting_.loses_history) {
    simulation_.fail(lineage_ + " exits with 0, and is still held");
  }
}

void RunnerProcess::exit() {
  if (std::exchange(ended_, true)) return;
  keeper_.reset();
  unlock();
  executor_.post([this] {
    session_->close({Errc::session_lost, "closed"}, [](const Result<void>&) {});
  });
  world_.after(100ms, [this] { executor_.crash(); });
}

void RunnerProcess::power_off() {
  ended_ = true;
  unlock();
  schedule_.reset();
  executor_.crash();
}

}  // namespace conclave::sim
