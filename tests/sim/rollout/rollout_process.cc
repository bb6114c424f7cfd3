#include "tests/sim/rollout/rollout_process.h"

#include <algorithm>
#include <csignal>
#include <iterator>
#include <utility>

#include <sys/wait.h>

#include "conclave/registry/entries.h"
#include "conclave/rollout/permit/acquire_machine.h"
#include "conclave/rollout/rules/other_plans.h"
#include "conclave/rollout/stored/drains.h"

namespace conclave::sim {

using namespace std::chrono_literals;
using runner::RolloutRun;

// The clock runs at the true rate: no promise of a rollout rests on a lease.
RolloutProcess::RolloutProcess(RolloutSetting& setting, Weather weather, RolloutComputer& computer)
    : RecipeProcess(setting.simulation.server, weather, true, setting.sessions_lost),
      setting_(setting),
      simulation_(setting.simulation),
      checker_(setting.checker),
      computer_(computer) {
  ++computer.boot;
  computer.needs_reboot = false;
  // To roll the disk back would also undo a failed upgrade, which the check of drains cannot see.
  if (checker_.other_rollout() != nullptr) return;
  if (setting.calm || computer.options.request.machine.empty() || !world_.chance(1, 3)) return;
  if (computer.disk.files != computer.disk.snapshot) simulation_.count("rolled back");
  computer.disk.roll_back();
}

rollout::Holder RolloutProcess::holder() {
  return rollout::SavedPermit::decode(host().run().permit).value().holder;
}

// Timers fire at the same moments on all hosts, so that they race.
void RolloutProcess::run_later() {
  const std::chrono::milliseconds wait(8000 - checker_.now_ms() % 8000);
  executor_.run_at(executor_.now() + wait, [this] { start(); });
}

void RolloutProcess::start() {
  computer_.disk.is_full = false;
  stop_after_drain_.clear();
  first_revision_ = simulation_.server.store().revision();
  first_round_ = checker_.known().plan ? checker_.known().plan->round : 0;
  if (computer_.is_reboot_timer) {
    computer_.options.reboots = computer_.needs_reboot;
    computer_.options.resume_only = !computer_.needs_reboot;
  }
  computer_.options.listeners_at = [this](const std::string& address) -> std::set<std::string> {
    if (!address.ends_with(":85") || world_.now() >= computer_.crash_loop_ends) return {"steady"};
    return {std::to_string(world_.now().time_since_epoch() / 100ms)};
  };
  const auto ignore = [](const std::string&) {};
  host_.emplace(runner::Host{computer_.disk, executor_, ignore, ignore}, computer_.options,
                std::to_string(computer_.boot));
  const auto saved = runner::RolloutHostMachine::load(computer_.disk, computer_.options).value();
  const Step first = host().start(saved);
  freed_token_ = saved && checker_.was_freed(holder().token) ? holder().token : "";
  take(first);
}

void RolloutProcess::take(Step step) {
  host().check_invariants(step);
  operation_.reset();
  drain_.reset();
  if (step != Step::acquire && world_.chance(1, 8)) computer_.disk.take_snapshot();
  setting_.kept.erase(computer_.options.request.id);
  switch (step) {
    case Step::acquire:
      return acquire();
    case Step::confirm:
      return run_keeper(Goal::confirm, [this](const Result<void>& held) {
        const bool surveys = held && host().needs_survey();
        if (surveys) simulation_.count("surveyed before a reboot");
        take(surveys ? host().on_surveyed(survey()) : host().on_confirmed(held, 0));
      });
    case Step::drain:
      return change_drain(DrainGoal::drain);
    case Step::put_back:
      return change_drain(DrainGoal::put_back);
    case Step::undo_drain:
      return change_drain(DrainGoal::undo);
    case Step::recheck:
      return recheck();
    case Step::run_command:
      return run_command();
    case Step::settle:
      return settle();
    case Step::record:
      return record();
    case Step::ask_condition: {
      const bool declines = !setting_.calm && world_.chance(1, 6);
      if (declines) simulation_.count("declined");
      return take(host().on_condition(declines ? "exit status 1" : "", 0));
    }
    case Step::reboot:
      return reboot_if_needed();
    case Step::await_shutdown:
      return take(host().on_shutdown(world_.chance(1, 2)));
    case Step::exit:
      return run_later();
  }
}

void RolloutProcess::settle() {
  // After a boot, the host's check decides whether the command has done its work.
  if (computer_.options.reboots && computer_.boot != computer_.command_boot) {
    simulation_.count("settled after a reboot");
    checker_.worked(holder());
  }
  work_for(500ms, [this](bool lost) {
    const bool may_time_out = !lost && !setting_.calm && host().check_deadline() != Instant::max();
    if (may_time_out && world_.chance(1, 12)) {
      simulation_.count("check timed out");
      return take(host().on_settled(runner::Settled::timed_out, 0, false));
    }
    if (!lost) checker_.set_unproven(id(), false);
    take(host().on_settled(lost ? runner::Settled::lost : runner::Settled::yes, 0, lost));
  });
}

void RolloutProcess::reboot_if_needed() {
  using Reboot = runner::RolloutHostMachine::Reboot;
  if (world_.chance(1, 3)) return take(host().on_reboot(Reboot::not_needed, 0, false));
  if (!setting_.calm && world_.chance(1, 8))
    return take(host().on_reboot(Reboot::failed, 0, false));
  simulation_.count("rebooted by Conclave");
  if (++reboots_asked_for_ == 2) simulation_.count("a second reboot in one boot");
  if (reboots_asked_for_ > 2) simulation_.fail(id() + " reboots without end");
  take(host().on_reboot(Reboot::begun, 0, false));
  // To the processes before it, a slow shutdown looks like reboots that keep the boot id.
  world_.after(!setting_.calm && world_.chance(1, 2) ? 30s : 1s,
               [this] { setting_.reboot(*this); });
}

rollout::GroupSurvey RolloutProcess::survey() const {
  rollout::Group cluster{.needed = (std::ssize(checker_.members()) / 2) + 1};
  for (const auto& [id, down_since] : checker_.members()) {
    cluster.members.push_back({.name = id,
                               .is_own = id == computer_.options.request.id,
                               .is_down = down_since != Instant::max(),
                               .is_healthy = down_since == Instant::max()});
  }
  rollout::GroupSurvey survey{.groups = {cluster}};
  const ModelStore& store = simulation_.server.store();
  const RolloutRequest& request = computer_.options.request;
  survey.machine = rollout::LocatedHost::of(request.drain_host, request.drain_aliases,
                                            request.fingerprint, request.drain_names);
  const auto group_of = [&](const char* service) {
    std::vector<KeyValue> entries;
    for (const auto& [key, kv] : store.keys()) {
      if (key.starts_with(registry::service_prefix(service))) entries.push_back(kv);
    }
    return rollout::service_groups(entries, survey.machine, &survey.own_drains);
  };
  group_of(kRolloutService);
  survey.services = group_of(kPairService);
  setting_.extend_survey(request, survey);
  const RolloutChecker* other = checker_.other_rollout();
  if (other == nullptr) return survey;
  std::vector<KeyValue> shared;
  for (const auto& [key, kv] : store.keys()) {
    if (key.starts_with(other->keys().shared)) shared.push_back(kv);
  }
  rollout::add_other_plan(other->keys(), shared, request, survey);
  survey.reboot_mode = computer_.options.reboots ? rollout::kAlwaysReboots : rollout::kNeverReboots;
  if (computer_.options.reboots_if_needed) survey.reboot_mode = rollout::kRebootsIfNeeded;
  for (const rollout::Holder& permit : survey.other_permits) {
    if (!overlooks_own_runs(request.id) && rollout::is_for_same_host(permit, request))
      survey.own_runs.push_back({permit});
  }
  return survey;
}

void RolloutProcess::acquire() {
  using rollout::AcquireMachine;
  const bool waits = setting_.calm || world_.chance(3, 4);
  const auto signal = std::make_shared<int>(0);
  const auto asker =
      std::make_shared<AcquireMachine>(checker_.keys().name, host().request(), waits,
                                       world_.random().next(), AcquireMachine::Surveys::always);
  const auto driver = std::make_shared<machine::OperationDriver<AcquireMachine>>(
      client_, asker,
      [this, signal, asked_at = world_.now()](const Result<RolloutAdmission>& answer) {
        if (answer && answer->permit) {
          check_permit(answer->permit.value(), asked_at);
        } else if (answer) {
          simulation_.count("refused: " + std::string(name_of(answer->refusal.reason)));
        } else if (!machine::is_transient(answer.error().code) &&
                   !machine::is_store_full(answer.error())) {
          simulation_.fail("a request ended with " + answer.error().message);
        }
        take(host().on_admission(answer, *signal));
      },
      [this, asker](const AcquireMachine::Fact& fact) {
        if (std::holds_alternative<AcquireMachine::SurveyWanted>(fact)) asker->on_survey(survey());
      });
  operation_ = driver;
  driver->start();
  if (setting_.calm || (waits && world_.chance(3, 4))) return;
  executor_.run_at(executor_.now() + world_.between(0ms, world_.chance(1, 3) ? 20ms : 5s),
                   [weak = std::weak_ptr(driver), waits, signal] {
                     if (waits) *signal = SIGTERM;
                     if (const auto asking = weak.lock()) asking->give_up(waits);
                   });
}

void RolloutProcess::check_permit(const RolloutPermit& permit, Instant asked_at) {
  const rollout::Holder given = rollout::SavedPermit::decode(permit.saved).value().holder;
  if (given.machine != computer_.options.request.machine) {
    simulation_.fail(permit.id + " has got the permit of another computer");
  }
  const RolloutRun& last = host().run();
  const bool is_done = last.phase == RolloutRun::Phase::ended && last.result == RolloutResult{} &&
                       permit.repeats(RolloutPermit::restore(last.permit).value());
  // A store that was told of the success, and not restored since, must know.
  // But it takes no result for a former version, so a backup's permit for that one is resumed.
  const bool is_former = permit.resumed && checker_.restores() > 0 && checker_.known().plan &&
                         given.round < checker_.known().plan.value().round;
  if (is_done && !is_former && !computer_.shares_id && restores_when_told_ == checker_.restores()) {
    simulation_.fail(permit.id + " is admitted for " + permit.version + " twice");
  }
  // A host that asks only after the outage cannot know of it.
  if (permit.resumed || asked_at + 1s > setting_.outage_began) return;
  const auto& stored = checker_.known().holders;
  for (const auto& [id, token] : setting_.kept) {
    const auto found = stored.find(id);
    if (checker_.was_freed(token) || (found != stored.end() && found->second.token == token)) {
      continue;
    }
    simulation_.fail(permit.id + " was admitted before " + id + " had its permit back");
  }
}

void RolloutProcess::run_keeper(Goal goal, const std::function<void(const Result<void>&)>& then) {
  const auto driver = std::make_shared<machine::OperationDriver<semaphore::PermitKeeper>>(
      client_, host().keeper(goal), [this, goal, then](const Result<void>& ended) {
        if (goal == Goal::keep && ended) simulation_.fail("a keeper has ended without an error");
        if (goal != Goal::record && !ended && ended.error().code != Errc::refused) {
          simulation_.count("taken away");
          // After a restore, an operator may have deleted the plan of a permit that was lost.
          const bool is_void = ended.error().message.ends_with("older than the store");
          if (is_void) simulation_.count("an old state file");
          if (ended.error().code != Errc::not_held ||
              !(checker_.was_freed(holder().token) || (is_void && checker_.restores() > 0))) {
            simulation_.fail("nobody has freed a permit, but: " + ended.error().message);
          }
        }
        then(ended);
      });
  operation_ = driver;
  driver->start();
}

const KeyValue* RolloutProcess::own_entry(bool is_override) {
  return simulation_.server.store().find(is_override
                                             ? registry::override_key(kRolloutService, id())
                                             : registry::instance_key(kRolloutService, id()));
}

void RolloutProcess::check_start_of_command() {
  if (checker_.restores() > 0) return;
  const rollout::Holder own = holder();
  if (own.token == freed_token_) {
    simulation_.fail(own.id + " has started its command under a permit that was freed");
  }
  if (own.round < first_round_) simulation_.fail(own.id + " has begun a withdrawn version");
  if (const std::string stop = std::exchange(stop_after_drain_, "");
      !stop.empty() && stop == present_stop()) {
    simulation_.fail(own.id + " has begun although the rollout was stopped during its drain");
  }
  const KeyValue* instance = own_entry(false);
  if (instance != nullptr && instance->create_revision <= first_revision_ &&
      own_entry(true) == nullptr && !own.machine.empty() && !checker_.was_freed(own.token)) {
    simulation_.fail(own.id + " has started its command while it was in service");
  }
  if (simulation_.server.store().find(registry::instance_key(kPairService, id())) != nullptr &&
      !checker_.drain_of(id(), kPairService) && !checker_.was_freed(own.token)) {
    simulation_.fail(own.id + " has not recognized its own instance");
  }
  if (instance == nullptr || instance->mod_revision != computer_.up_revision) return;
  computer_.was_up = true;
  const std::optional<rollout::Drain> drain = checker_.drain_of(id());
  if (drain && drain->is_late && !computer_.shares_id) {
    simulation_.fail(own.id + " will not wait for an instance that was up");
  }
}

std::set<std::string> RolloutProcess::workers_drained_by(const RolloutChecker& rollout) const {
  std::set<std::string> keys;
  for (const auto& [key, kv] : simulation_.server.store().keys()) {
    if (!key.starts_with(registry::service_prefix(kWorkerService) + id() + "-")) continue;
    if (std::ranges::count(rollout::drains_in(kv), rollout.keys().name, &rollout::Drain::rollout) >
        0) {
      keys.insert(key);
    }
  }
  return keys;
}

std::string RolloutProcess::present_worker() const {
  for (const auto& [key, kv] : simulation_.server.store().keys()) {
    if (!key.starts_with(registry::service_prefix(kWorkerService) + id() + "-")) continue;
    const registry::EntryName name = registry::parse_key(key).value();
    if (name.kind == registry::EntryName::Kind::instance) {
      return registry::override_key(name.service, name.id);
    }
  }
  return "";
}

// A drain that an earlier process has begun keeps what was noted for it.
void RolloutProcess::note_state_before_drain() {
  const bool is_first = host().run().starts == 0;
  if (!checker_.drain_of(id())) {
    const KeyValue* instance = own_entry(false);
    const bool is_up = instance != nullptr && !instance->value.ends_with("restarting\n") &&
                       !instance->value.ends_with("status=down\n");
    computer_.up_revision = is_first && is_up ? instance->mod_revision : 0;
    computer_.was_up = false;
  }
  const RolloutChecker* other = checker_.other_rollout();
  if (other == nullptr || !workers_drained_by(checker_).empty()) return;
  const bool serves = is_first && !workers_drained_by(*other).contains(present_worker());
  computer_.served_since = serves ? other->idle_since(id()) : 0;
}

// Returns the check for the time when this run has put the machine back. Under whatever id, the
// worker must be as the other rollout has left it.
std::function<void()> RolloutProcess::check_of_worker() {
  const RolloutChecker* other = checker_.other_rollout();
  if (other == nullptr) return [] {};
  std::vector<std::string> shared;
  std::ranges::set_intersection(workers_drained_by(checker_), workers_drained_by(*other),
                                std::back_inserter(shared));
  const bool was_broken = !shared.empty() && other->awaits_repair(id());
  return [this, other, shared, was_broken] {
    const std::set<std::string> drained = workers_drained_by(*other);
    const bool serves = !drained.contains(present_worker());
    if (was_broken && other->awaits_repair(id())) {
      if (shared.size() > 1) simulation_.count("drained by both under a new id");
      if (serves) simulation_.fail(id() + " serves under a new id without its repair");
    }
    if (computer_.served_since != 0 && computer_.served_since == other->idle_since(id())) {
      if (!drained.empty()) simulation_.count("an outdated drain");
      if (!serves) simulation_.fail(id() + " has not come back as it was");
    }
  };
}

// The result changes with each order and each failure, so an equal one shows an unbroken stop.
std::string RolloutProcess::present_stop() {
  const RolloutChecker::State& known = checker_.known();
  const KeyValue* plan = simulation_.server.store().find(checker_.keys().plan);
  const bool is_stopped = known.plan && (known.plan->aborted || known.plan->paused ||
                                         known.stored_failures.find("stop=") != std::string::npos ||
                                         known.held.contains(holder().id));
  return is_stopped ? std::to_string(plan->mod_revision) + known.stored_failures : "";
}

// It may also go for good before the upgrade is over, which must not keep the host waiting.
void RolloutProcess::register_late_instance() {
  const RolloutRequest& request = computer_.options.request;
  const std::string id = request.id + "-" + holder().token;
  const std::string key = registry::instance_key("late", id);
  simulation_.apply(Put{.key = key, .value = "address=" + request.drain_host + ":81\n"});
  world_.after(200ms, [this, key, id, work = std::weak_ptr(drain_)] {
    if (setting_.has_no_faults && !work.expired()) {
      simulation_.count("a late instance");
      if (simulation_.server.store().find(registry::override_key("late", id)) == nullptr) {
        simulation_.fail(id + " has registered during the upgrade, and is in service");
      }
    }
    // A second rollout may have found the instance up, and then rightly waits for it.
    if (checker_.other_rollout() != nullptr) return;
    if (setting_.has_no_faults && world_.chance(1, 2)) return;
    simulation_.apply(Delete{.key = key});
  });
}

// Another rollout has drained the machine. It may still be at work, and may have been deleted or
// replaced by this one. Returns the check for the time when this run has put the machine back.
std::function<void()> RolloutProcess::add_other_drain() {
  const std::uint64_t number = world_.random().next();
  const std::string name = "former-" + std::to_string(number);
  const rollout::Drain drain{
      .host = computer_.options.request.drain_host, .rollout = name, .id = name};
  const std::string key = registry::override_key("other", drain.id);
  const bool is_running = world_.chance(1, 2);
  const bool is_deleted = number % 2 == 0;
  const bool is_older = number % 3 != 0;
  const bool is_standing = number % 5 == 0;
  rollout::StoredPlan plan{.terms = {.version = is_standing ? "" : "v0"},
                           .round = holder().round + (is_older ? -1 : 1)};
  // The plan is written after this run's plan, so it goes on unless it is aborted.
  plan.aborted = number % 7 < 4;
  const bool is_replaced = !is_deleted && is_older && plan.aborted && !holder().version.empty();
  simulation_.apply(Put{.key = key, .value = rollout::with_drain({}, drain)});
  if (is_running) simulation_.apply(Put{drain.permit_key(), rollout::Holder{}.encode()});
  if (!is_deleted) simulation_.apply(Put{drain.plan_key(), plan.encode()});
  if (simulation_.server.store().find(key) == nullptr) return [] {};
  return [this, drain, key, is_running, is_deleted, is_replaced] {
    const bool is_drained = simulation_.server.store().find(key) != nullptr;
    simulation_.apply(Delete{.key = drain.permit_key()});
    simulation_.apply(Delete{.key = drain.plan_key()});
    if (checker_.restores() > 0) return;
    simulation_.count(is_running ? "a running drain" : "an earlier drain");
    if (is_replaced && !is_running) simulation_.count("the drain of a replaced plan");
    const bool must_end = !is_running && (is_deleted || is_replaced);
    if (is_drained && must_end) simulation_.fail("the drain of an earlier run was left");
    if (is_drained || must_end) return;
    simulation_.fail(is_running ? "the drain of a running upgrade was ended"
                                : "the drain of a plan that goes on was ended");
  };
}

// The instance may need longer than the deadline to come up again.
void RolloutProcess::restart_instance() {
  const KeyValue* instance = own_entry(false);
  if (instance == nullptr || setting_.calm || computer_.is_reboot_timer || !world_.chance(1, 6))
    return;
  const std::string address = "address=" + computer_.options.request.drain_host + ":80\n";
  const Put up{.key = instance->key, .value = address};
  simulation_.apply(Put{.key = up.key, .value = address + "status=down\nversion=restarting\n"});
  world_.after(world_.between(1s, 20s), [this, up] { simulation_.apply(up); });
}

// The instance's check notices the crash only after a while.
void RolloutProcess::crash_spared_instance() {
  const KeyValue* instance =
      simulation_.server.store().find(registry::instance_key(kSparedService, id()));
  if (instance == nullptr || setting_.calm || !world_.chance(1, 2)) return;
  if (world_.chance(1, 2)) {
    simulation_.count("a crash loop");
    computer_.crash_loop_ends = world_.now() + world_.between(1s, 15s);
    return;
  }
  const Put up{.key = instance->key,
               .value = "address=" + computer_.options.request.drain_host + ":85\n"};
  ++computer_.unnoticed_crashes;
  world_.after(world_.between(0ms, computer_.options.stay_time - 1ms), [this, up] {
    --computer_.unnoticed_crashes;
    simulation_.apply(Put{.key = up.key, .value = up.value + "status=down\n"});
    world_.after(world_.between(1s, 10s), [this, up] { simulation_.apply(up); });
  });
}

void RolloutProcess::check_spared_instance(bool is_done) {
  const ModelStore& store = simulation_.server.store();
  const KeyValue* instance = store.find(registry::instance_key(kSparedService, id()));
  if (instance == nullptr) return;
  if (store.find(registry::override_key(kSparedService, id())) != nullptr) {
    simulation_.fail(id() + " has drained a service that it should leave alone");
  }
  const bool is_down = instance->value.ends_with("status=down\n");
  // An instance that was down before the upgrade is not awaited, although others may be.
  const bool is_awaited =
      std::ranges::contains(host().run().awaited, registry::override_key(kSparedService, id()));
  if (!is_awaited) {
    if (!is_done && !is_down && host().run().starts == 1 && instance->version == 1) {
      simulation_.fail(id() + " will not wait for an instance that it has not drained");
    }
  } else if (is_done) {
    simulation_.count("awaited without a drain");
    if (is_down || computer_.unnoticed_crashes > 0) {
      simulation_.fail(id() + " is done although its instance has crashed");
    }
    if (world_.now() < computer_.crash_loop_ends)
      simulation_.fail(id() + " is done in a crash loop");
  }
}

void RolloutProcess::change_drain(DrainGoal goal) {
  using runner::DrainMachine;
  const auto go_on = [this, goal](const Result<void>& ended, bool lost) {
    if (goal == DrainGoal::undo) return take(host().on_drain_undone(ended, 0));
    const bool is_new = host().run().phase == RolloutRun::Phase::working &&
                        host().run().starts == 0 && !host().run().is_retry;
    stop_after_drain_ = goal == DrainGoal::drain && is_new ? present_stop() : "";
    if (!stop_after_drain_.empty()) simulation_.count("stopped during the drain");
    take(goal == DrainGoal::drain ? host().on_drained(ended, 0, lost)
                                  : host().on_put_back(ended, 0, lost));
  };
  const std::shared_ptr<DrainMachine> drainer = host().drainer(goal);
  if (goal == DrainGoal::drain) note_state_before_drain();
  std::function<void()> check_other_drain = [] {};
  if (goal == DrainGoal::put_back) check_other_drain = check_of_worker();
  if (goal == DrainGoal::put_back && !computer_.shares_id && checker_.other_rollout() == nullptr &&
      world_.chance(1, 4)) {
    check_other_drain = add_other_drain();
  }
  // An upgrade may restart the instance at any moment of the reboot plan's run.
  const bool was_up = computer_.was_up && !computer_.is_reboot_timer;
  const auto driver = std::make_shared<machine::OperationDriver<DrainMachine>>(
      client_, drainer,
      [this, goal, drainer, go_on, check_other_drain, was_up](const Result<void>& ended) {
        if (ended) check_other_drain();
        if (ended && goal == DrainGoal::put_back) check_spared_instance(/*is_done=*/true);
        if (ended && goal == DrainGoal::put_back && checker_.other_rollout() != nullptr &&
            checker_.other_rollout()->drain_of(id())) {
          simulation_.count("stays drained for the other rollout");
        }
        if (!ended) simulation_.count("not up at the deadline");
        if (ended && goal == DrainGoal::undo) simulation_.count("drain undone");
        if (ended && goal == DrainGoal::put_back && !drainer->instances().empty()) {
          simulation_.count("back in service");
          const KeyValue* instance = own_entry(false);
          if (was_up && instance != nullptr && instance->value.ends_with("restarting\n") &&
              checker_.restores() == 0 && !computer_.shares_id) {
            simulation_.fail(holder().id + " was put back before its instance was up");
          }
        }
        go_on(ended, false);
      },
      [this](const DrainMachine::Fact& fact) { host().on_drain_event(fact); });
  drain_ = driver;
  driver->start();
  if (goal == DrainGoal::undo) return;
  setting_.kept[computer_.options.request.id] = holder().token;
  run_keeper(Goal::keep, [go_on](const Result<void>& ended) { go_on(ended, true); });
}

void RolloutProcess::recheck() {
  executor_.run_at(executor_.now() + world_.between(0ms, 500ms), [this] {
    const bool passes = setting_.calm || world_.chance(4, 5);
    simulation_.count(passes ? "recheck passed" : "recheck failed");
    if (passes && checker_.set_unproven(id(), false)) simulation_.count("healthy after a retry");
    take(host().on_rechecked(passes ? "" : "exit status 1", 0));
  });
}

void RolloutProcess::run_command() {
  check_start_of_command();
  check_spared_instance(/*is_done=*/false);
  restart_instance();
  computer_.disk.is_full = !setting_.calm && world_.chance(1, 10);
  if (host().run().starts > 1) simulation_.count("command resumed");
  computer_.command_boot = computer_.boot;
  reboots_asked_for_ = 0;
  const bool reboots = computer_.options.reboots;
  const bool is_long = setting_.restores || (!setting_.calm && world_.chance(1, 8));
  const Duration usual = reboots ? 1s : 6s;
  const bool was_unproven = checker_.set_unproven(id(), checker_.other_rollout() != nullptr);
  work_for(is_long ? 40s : usual, [this, reboots, was_unproven](bool lost) {
    const bool is_signal_late = !lost && !setting_.calm && world_.chance(1, 12);
    if (is_signal_late) simulation_.count("a late signal");
    const CommandEnd end{.started = true,
                         .wait_status = lost ? W_EXITCODE(0, SIGKILL) : draw_wait_status(),
                         .cause = lost ? EndCause::lost : EndCause::none,
                         .signal = is_signal_late ? SIGTERM : 0,
                         .exited_before_signal = is_signal_late};
    if (end.wait_status == W_EXITCODE(runner::kNotNowStatus, 0)) {
      checker_.set_unproven(id(), was_unproven);
    }
    if (end.wait_status == 0 && !reboots) checker_.worked(holder());
    if (end.wait_status == 0) crash_spared_instance();
    take(host().on_command_end(end, {}, lost));
    if (host().run().phase != RolloutRun::Phase::rebooting) return;
    const Duration longest = reboots ? 12s : 30s;
    world_.after(world_.between(0ms, setting_.calm ? 1s : longest),
                 [this] { setting_.reboot(*this); });
  });
  if (world_.chance(1, 3)) register_late_instance();
}

int RolloutProcess::draw_wait_status() {
  if (computer_.options.resume_only) return W_EXITCODE(runner::kNotNowStatus, 0);
  if (setting_.calm || world_.chance(2, 3)) return 0;
  if (world_.chance(1, 4)) return W_EXITCODE(0, world_.chance(1, 3) ? SIGTERM : SIGKILL);
  return W_EXITCODE(world_.chance(1, 3) ? runner::kNotNowStatus : 3, 0);
}

void RolloutProcess::work_for(Duration longest, const std::function<void(bool lost)>& then) {
  const Executor::TimerId end =
      executor_.run_at(executor_.now() + world_.between(0ms, longest), [then] { then(false); });
  // A user of the library need not keep the permit. The work then goes on when it is revoked.
  if (!setting_.restores && world_.chance(1, 4)) return;
  setting_.kept[computer_.options.request.id] = holder().token;
  if (const auto keeper = host().drain_keeper()) {
    const auto driver = std::make_shared<machine::OperationDriver<runner::DrainMachine>>(
        client_, keeper, [](const Result<void>&) {});
    drain_ = driver;
    driver->start();
  }
  run_keeper(Goal::keep, [this, end, then](const Result<void>&) {
    executor_.cancel(end);
    then(true);
  });
}

void RolloutProcess::record() {
  // A store without the plan cannot be told, and another host may put the plan back at any time.
  restores_when_told_ = checker_.known().plan ? checker_.restores() : -1;
  run_keeper(Goal::record, [this](const Result<void>& ended) {
    if (!ended && ended.error().code == Errc::mismatch && checker_.restores() > 0) {
      setting_.needs_new_version = true;
    } else if (!ended && ended.error().code != Errc::not_held) {
      simulation_.fail("recording a result ended with " + ended.error().message);
    }
    const bool is_new_success = ended && host().run().phase == RolloutRun::Phase::ending &&
                                host().run().result == RolloutResult{} && checker_.restores() == 0;
    const bool is_drained = checker_.other_rollout() == nullptr
                                ? own_entry(true) != nullptr
                                : checker_.drain_of(id()) || !workers_drained_by(checker_).empty();
    if (is_new_success && is_drained && !holder().machine.empty() && !computer_.shares_id &&
        checker_.state_of(holder().id) == RolloutHost::State::done) {
      simulation_.fail(holder().id + " has succeeded, and is still drained");
    }
    take(host().on_recorded(ended, 0));
  });
}

}  // namespace conclave::sim
