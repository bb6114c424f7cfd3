#include "conclave/runner/rollout/rollout_host.h"

#include <algorithm>
#include <chrono>
#include <tuple>
#include <utility>
#include <variant>

#include "conclave/base/check.h"
#include "conclave/base/text/display.h"
#include "conclave/base/text/format.h"
#include "conclave/base/text/key_namespace.h"
#include "conclave/base/text/last_output.h"
#include "conclave/registry/host_match.h"
#include "conclave/rollout/location/name_finder.h"
#include "conclave/rollout/plan/windows.h"

namespace conclave::runner {
namespace {

// Under `set -x`, a shell prints each command with its passwords filled in, and other hosts can
// read what this host stores. A long output may begin in the middle of a trace line.
std::string without_trace(std::string_view output) {
  if (output.size() >= 2 * kOutputMax && output.contains('\n'))
    output.remove_prefix(output.find('\n') + 1);
  std::string kept;
  while (!output.empty()) {
    const std::string_view line = output.substr(0, std::min(output.find('\n'), output.size()) + 1);
    if (!line.starts_with("+ ") && !line.starts_with("++")) kept += line;
    output.remove_prefix(line.size());
  }
  return kept;
}

using HostStep = RolloutHostMachine::Step;
using RunPhase = RolloutRun::Phase;

constexpr const char* kRevokedReason = "the permit was taken away";
constexpr const char* kRecheckNeedsUntil = "the plan has --recheck, so this host needs --until";
constexpr const char* kSameBootReason =
    "its reboots have not changed its boot id; in a container, give --boot-id-file";
// Limits the restarts of a command that reboots or crashes the machine at every boot.
constexpr std::int64_t kStartsWithoutCheckpointMax = 5;

bool is_unfinished_here(const RolloutRun& run, const std::string& machine) {
  return run.phase != RunPhase::ended && is_same_but_for_host_name(run.machine_id, machine);
}

}  // namespace

// Hosts cloned with their /etc/machine-id may share a state directory. So without --id, a saved run
// is adopted only if its host name differs from ours by no more than the domain.
std::string RolloutHostMachine::keep_former_name(Disk& disk, RolloutHostOptions& options) {
  RolloutRequest& request = options.request;
  const auto own = RolloutRun::files(disk, options.rollout, request.id).load<RolloutRun>();
  if (own && *own && is_unfinished_here(**own, request.machine)) {
    request.machine = (*own)->machine_id;
    return "";
  }
  if (!options.is_id_host_name) return "";
  const Result<std::vector<std::string>> files = disk.list();
  if (!files) return files.error().message;
  for (const std::string& file : *files) {
    if (!file.starts_with(RolloutRun::kFilePrefix) || !file.ends_with(".run")) continue;
    const auto run = PermitFiles(disk, file.substr(0, file.rfind('.'))).load<RolloutRun>();
    if (!run || !*run || !is_unfinished_here(**run, request.machine)) continue;
    const std::string id = rollout::SavedPermit::decode((*run)->permit).value().holder.id;
    const bool was_host_name = (*run)->machine_id.starts_with(id + "-");
    if (!was_host_name || RolloutRun::files(disk, options.rollout, id).run_name() != file) continue;
    if (rollout::first_label(id) != rollout::first_label(request.id)) {
      const std::string cause = id +
                                " has not finished its run; if that is this host's former name, "
                                "run this line once with --id ";
      return cause + id;
    }
    request.id = id;
    request.machine = (*run)->machine_id;
    break;
  }
  return "";
}

Result<std::optional<RolloutRun>> RolloutHostMachine::load(Disk& disk,
                                                           const RolloutHostOptions& options) {
  const auto files = RolloutRun::files(disk, options.rollout, options.request.id);
  return files.load<RolloutRun>().transform([&](const std::optional<RolloutRun>& run) {
    return run && run->machine_id == options.request.machine ? run : std::nullopt;
  });
}

RolloutHostMachine::RolloutHostMachine(Host host, RolloutHostOptions options, std::string boot_id)
    : ports_(std::move(host)),
      options_(std::move(options)),
      boot_id_(std::move(boot_id)),
      what_("the permit of " + options_.rollout),
      files_(RolloutRun::files(ports_.disk, options_.rollout, options_.request.id)) {
  options_.request.rechecks = true;
}

void RolloutHostMachine::check_invariants(Step next) const {
  const bool is_checking = next == Step::settle || next == Step::put_back;
  if (is_checking || next == Step::drain || next == Step::run_command || next == Step::reboot) {
    CONCLAVE_CHECK(is_permit_confirmed_, "a host works under a permit that is not confirmed");
  }
  const bool drains = !options_.request.drain_host.empty() && next == Step::drain;
  if (drains) CONCLAVE_CHECK(run_.is_drained, "a run does not know of its drain");
  if (next == Step::run_command) {
    CONCLAVE_CHECK(run_.phase == RunPhase::working, "a command that is over starts again");
    CONCLAVE_CHECK(has_drained_ || drain_host().empty(), "a command starts without its drain");
    CONCLAVE_CHECK(!run_.may_undo_drain, "a changed host could return without a check");
  }
  if (is_checking) CONCLAVE_CHECK(run_.phase == RunPhase::checking, "a host is checked too early");
  if (next == Step::record || next == Step::undo_drain) {
    CONCLAVE_CHECK(run_.phase >= RunPhase::ending, "a run ends without a result");
  }
  if (next == Step::acquire || next == Step::reboot || next == Step::put_back) {
    CONCLAVE_CHECK(late_signal_ == 0, "a process goes on after a signal");
  }
  if (next == Step::exit) CONCLAVE_CHECK(outcome_.has_value(), "a process ends without an outcome");
}

HostStep RolloutHostMachine::start(const std::optional<RolloutRun>& saved) {
  if (!saved) return acquire();
  run_ = *saved;
  if (run_.phase == RunPhase::ended && options_.resume_only && !has_left_drain()) return acquire();
  const Result<bool> checkpoint = has_checkpoint();
  if (!checkpoint) return exit(checkpoint.error());
  run_.resume(boot(), *checkpoint);
  if (run_.phase >= RunPhase::ending) return record();
  plan_ = permit().plan;
  return Step::confirm;
}

HostStep RolloutHostMachine::on_confirmed(const Result<void>& held, int signal) {
  if (signal != 0) {
    outcome_.emplace(Outcome{.signal = signal});
    return has_drained_ && run_.starts == 0 ? postpone("interrupted before it began") : Step::exit;
  }
  if (held) {
    is_permit_confirmed_ = true;
    if (keeper_) plan_ = keeper_->plan().value_or(plan_);
    stop_ = keeper_ ? keeper_->stop() : "";
    was_reinstated_ = keeper_ && keeper_->has_reinstated();
    return work();
  }
  if (held.error().code != Errc::not_held) return exit(held.error());
  ports_.warn(held.error().message);
  return postpone(kRevokedReason);
}

bool RolloutHostMachine::will_reboot() const {
  return run_.phase == RunPhase::working && options_.reboots && run_.starts == 0;
}

bool RolloutHostMachine::needs_survey() const {
  return will_reboot() && run_.version.empty() && !has_asked_;
}

// If this process requested the permit, the admission has already considered other plans. A resumed
// run that is only waiting looks as if its command were running. So two resumed runs could
// deadlock. To prevent this, only the run whose command began first waits.
bool RolloutHostMachine::must_await(const RolloutRun& other, bool runs_command) const {
  if (run_.phase != RunPhase::working || needs_survey()) return false;
  if (runs_command && will_reboot()) return true;
  if (has_asked_) return false;
  const bool takes_turns =
      run_.needs_reboot || run_.reboots_if_needed || other.needs_reboot || other.reboots_if_needed;
  // Runs from earlier boots may be ordered arbitrarily, as long as both processes agree.
  const auto start_of = [this](const RolloutRun& run) {
    return std::tuple(run.boot.id == boot_id_, run.boot.id, run.boot.uptime_ms, run.permit);
  };
  const bool began_later = start_of(other) > start_of(run_);
  return (runs_command && takes_turns && began_later) || other.expects_shutdown(boot());
}

HostStep RolloutHostMachine::on_blocked() {
  return exit(Outcome{.status = options_.timeout_status});
}

// Returns why the host's other rollouts would block a standing plan's admission, or "".
std::string RolloutHostMachine::standing_obstacle(const rollout::GroupSurvey& survey) const {
  rollout::Snapshot standing;
  standing.plan.emplace().terms.ignore_groups = true;
  const auto refusal = rollout::group_obstacle(rollout::Keys(options_.rollout), standing, survey,
                                               ports_.executor.wall_clock_ms());
  return refusal ? refusal->text : "";
}

// Ignores other standing plans: this run holds its permit while it waits, so they could deadlock.
std::string RolloutHostMachine::reboot_obstacle(rollout::GroupSurvey survey) const {
  std::erase_if(survey.own_runs, [](const auto& other) { return other.permit.version.empty(); });
  return standing_obstacle(survey);
}

HostStep RolloutHostMachine::on_surveyed(const Result<rollout::GroupSurvey>& survey) {
  if (survey && standing_obstacle(*survey).empty()) return on_confirmed({}, 0);
  return give_back("another plan may have begun a repair");
}

HostStep RolloutHostMachine::give_back(const std::string& why) {
  ports_.tell(formatted("giving {} back: {}", what_, why));
  return postpone(why);
}

HostStep RolloutHostMachine::acquire() {
  if (late_signal_ != 0) return exit(Outcome{.signal = late_signal_});
  if (options_.resume_only) {
    options_.request.rechecks_only = true;
    options_.request.rechecks = false;
    return files_.has_open_request() ? Step::acquire : exit(Outcome{});
  }
  files_.open_request();
  if (!options_.has_condition || options_.request.rechecks_only) return Step::acquire;
  condition_ = Condition::before_queue;
  return Step::ask_condition;
}

// Even if --only-if fails, ask the store, because the host may be done or need a recheck.
HostStep RolloutHostMachine::on_condition(const std::string& failure, int signal) {
  if (signal == 0 && !failure.empty()) declined_ = "not now (--only-if: " + failure + ")";
  if (condition_ == Condition::before_queue) {
    options_.request.rechecks_only = !failure.empty();
    return signal != 0 ? exit(Outcome{.signal = signal}) : Step::acquire;
  }
  // The rollout may have been stopped while --only-if ran, so confirm the permit again.
  if (signal == 0 && failure.empty()) return Step::confirm;
  outcome_.emplace(Outcome{.status = kNotNowStatus, .signal = signal});
  ports_.tell(declined_);
  return postpone(signal != 0 ? "interrupted before it began" : declined_);
}

HostStep RolloutHostMachine::on_admission(const Result<RolloutAdmission>& response, int signal) {
  has_asked_ = true;
  if (response ? !response->permit : !machine::is_transient(response.error().code))
    files_.close_request();
  if (!response || !response->is_due) declined_.clear();
  if (!declined_.empty()) {
    ports_.tell(declined_);
    return exit(Outcome{.status = kNotNowStatus, .signal = signal});
  }
  if (response && response->permit && response->done_as_other_host) {
    ports_.tell(
        options_.request.id +
        " was done, but runs again as a new machine: its /etc/machine-id has changed, or it "
        "has none and its --state-dir is new");
  }
  if (response && response->permit) return begin(response->permit.value(), signal);
  if (signal != 0) return exit(Outcome{.signal = signal});
  if (!response) return exit(response.error());
  if (options_.resume_only) return exit(Outcome{});
  if (response->recheck != 0) {
    if (!options_.has_check) return exit(Error{Errc::refused, kRecheckNeedsUntil});
    recheck_ticket_ = response->recheck;
    return Step::recheck;
  }
  const RolloutRefusal& refusal = response->refusal;
  if (!refusal.is_final()) {
    ports_.tell("not admitted: " + refusal.text);
    return exit(Outcome{.status = options_.timeout_status});
  }
  if (refusal.reason != RolloutReason::done && refusal.reason != RolloutReason::skipped) {
    return exit(Error{Errc::refused, refusal.text});
  }
  if (!has_worked_) ports_.tell(refusal.text);
  if (!has_worked_ && response->done_as_other_host) {
    ports_.tell(
        "that run had another state directory or host name; if this machine was re-imaged, run: " +
        advised_command("rollout retry", {options_.rollout, options_.request.id}));
  }
  return exit(Outcome{});
}

HostStep RolloutHostMachine::on_rechecked(std::string failure, int signal) {
  if (signal != 0) return exit(Outcome{.signal = signal});
  if (recheck_ticket_ == 0) {
    ends_left_drain_ = failure.empty();
    return ends_left_drain_ ? Step::undo_drain : keep_left_drain(failure);
  }
  if (failure.empty()) ports_.tell(options_.request.id + " has passed its recheck");
  options_.request.rechecked = RolloutRecheck{recheck_ticket_, std::move(failure)};
  return Step::acquire;
}

// Only warns. After an error, systemd would restart this command at once, and its lock would block
// the command that performs the next reboot.
HostStep RolloutHostMachine::keep_left_drain(const std::string& why) {
  ports_.warn(options_.request.id + " stays drained: " + why);
  return outcome_ ? Step::exit : acquire();
}

HostStep RolloutHostMachine::begin(const RolloutPermit& given, int signal) {
  const bool keeps_checkpoint = run_.leaves_checkpoint_for(given.version);
  Result<void> ready = keeps_checkpoint ? Result<void>() : files_.remove_checkpoint();
  const Result<bool> checkpoint = has_checkpoint();
  run_ = run_.successor(given, options_.request.machine, options_.reboots,
                        keeps_checkpoint && checkpoint && *checkpoint);
  run_.reboots_if_needed = options_.reboots_if_needed;
  is_permit_confirmed_ = true;
  plan_ = permit().plan;
  was_reinstated_ = has_drained_ = has_tried_undo_ = has_put_back_ = false;
  stop_.clear();
  options_.request.rechecked.reset();
  if (signal != 0) outcome_.emplace(Outcome{.signal = signal});
  if (run_.phase == RunPhase::ending) return record();
  if (plan_.terms.recheck && !options_.has_check) ready = Error{Errc::refused, kRecheckNeedsUntil};
  if (!ready) {
    outcome_.emplace(ready.error());
    return postpone(ready.error().message);
  }
  return signal != 0 ? postpone("interrupted before it began") : work();
}

// Returns why the command must not start, or "". Resuming from a checkpoint is always allowed.
std::string RolloutHostMachine::why_not_to_begin(bool has_checkpoint) const {
  if (run_.starts > 0 && has_checkpoint) return "";
  const bool is_withdrawn = plan_.aborted || plan_.round != permit().holder.round;
  if (is_withdrawn) {
    return (run_.version.empty() ? "its plan" : "the version " + run_.version) + " was withdrawn";
  }
  if (run_.starts > 0) return "";
  if (was_reinstated_) return "the store had lost the permit before the command began";
  // A retry may run despite a stop, so that an operator can repair the host before `forgive`.
  if (!stop_.empty() && !run_.is_retry) return stop_;
  const auto windows = rollout::Windows::parse(plan_.terms.windows, plan_.terms.blackouts);
  const bool is_open = windows && windows->at(ports_.executor.wall_clock_ms()).open;
  return is_open ? "" : "the window closed before it began";
}

// Saves the run to disk before the drain or the command starts, so that a crash cannot hide them.
// After a reboot the host drains again, in case the store has lost the overrides.
HostStep RolloutHostMachine::work() {
  const bool runs_command = run_.phase == RunPhase::working;
  const bool is_new = runs_command && run_.starts == 0;
  if (runs_command) {
    const Result<bool> checkpoint = has_checkpoint();
    if (!checkpoint) return exit(checkpoint.error());
    if (const std::string why = why_not_to_begin(*checkpoint); !why.empty()) return give_back(why);
    if (run_.starts >= kStartsWithoutCheckpointMax && !*checkpoint) {
      run_.break_off("its command was interrupted again and again; if it reboots, give --reboot");
      return record();
    }
  }
  const bool surveys = is_new && !has_drained_ && !options_.own_hosts.empty();
  const bool drains = run_.phase != RunPhase::rebooting && !has_drained_ && !drain_host().empty();
  was_in_service_ = run_.may_undo_drain;
  const bool asks = is_new && options_.has_condition &&
                    std::exchange(condition_, Condition::before_work) != Condition::before_work;
  if (runs_command && !drains && !surveys && !asks) run_.begin_command(boot());
  if (drains && !asks) run_.is_drained = true;
  const bool reboots = run_.phase == RunPhase::rebooting && run_.reboots_if_needed &&
                       run_.result.kind == RolloutResult::Kind::success;
  // A container or a soft reboot may keep the boot id. So this second try is the last, and the run
  // fails unless a new boot follows. Save the failure first, because a shutdown may be abrupt.
  if (reboots) {
    run_.result = {RolloutResult::Kind::broken, kSameBootReason};
    run_.boot = boot();
  }
  if (const Result<void> saved = files_.save(run_.encode()); !saved) {
    outcome_.emplace(saved.error());
    run_.may_undo_drain = was_in_service_;
    return is_new ? postpone(saved.error().message) : Step::exit;
  }
  if (asks) return Step::ask_condition;
  if (drains || surveys) return Step::drain;
  if (runs_command) return Step::run_command;
  outcome_.emplace(Outcome{});
  if (reboots) return Step::reboot;
  return run_.phase == RunPhase::checking ? Step::settle : end_work(false);
}

void RolloutHostMachine::on_drain_event(const DrainMachine::Fact& event) {
  if (const auto* note = std::get_if<DrainMachine::Note>(&event)) {
    (note->is_warning ? ports_.warn : ports_.tell)(printable(note->text));
  } else if (std::holds_alternative<DrainMachine::FoundInService>(event) &&
             run_.phase == RunPhase::working && run_.starts == 0) {
    run_.may_undo_drain = true;
    save_or_warn();
  }
}

HostStep RolloutHostMachine::on_drained(const Result<void>& drained, int signal, bool lost) {
  const bool is_new = run_.phase == RunPhase::working && run_.starts == 0;
  has_drained_ = true;
  if (drained && signal == 0 && !lost) {
    has_spared_all_ = !drainer_->has_found_anything();
    if (is_new) run_.awaited = drainer_->instances_to_await();
    if (run_.phase != RunPhase::working) return work();
    tell_of_drain();
    // The version may have been withdrawn or stopped during the drain, so confirm the permit.
    is_permit_confirmed_ = false;
    return Step::confirm;
  }
  if (signal != 0 || lost) {
    outcome_.emplace(Outcome{.signal = signal});
    return is_new && !lost ? postpone("interrupted before it began") : end_work(lost);
  }
  const Error error{drained.error().code,
                    formatted("cannot drain {}: {}", drain_host(), drained.error().message),
                    drained.error().reason};
  outcome_.emplace(error);
  return is_new ? postpone(error.message) : end_work(false);
}

void RolloutHostMachine::tell_of_drain() {
  const std::string instances = drainer_->instances();
  if (!instances.empty()) ports_.tell("drained " + instances);
  if (drainer_->lacks_permission()) {
    run_.warn(
        "it was not fully drained and protected, because its user lacks a permission that its log "
        "names");
  }
}

HostStep RolloutHostMachine::on_command_end(const CommandEnd& end, const Outcome& outcome,
                                            bool lost, std::string_view output,
                                            const std::vector<std::string>& warnings) {
  outcome_.emplace(outcome);
  if (end.exited_before_signal) late_signal_ = end.signal;
  if (end.cause == EndCause::lost) return end_work(lost);
  run_.end_command(end, boot());
  if (run_.result.kind >= RolloutResult::Kind::failure) {
    run_.result.output = without_trace(output);
  } else if (run_.phase != RunPhase::working) {
    for (const std::string& warning : warnings) run_.warn(warning);
  }
  if (const std::string leftovers = end.leftovers.data(); !leftovers.empty()) {
    run_.warn("processes which its command had left behind were terminated: " +
              printable(leftovers));
  }
  // A command that postpones the upgrade (status 75) has changed nothing.
  run_.may_undo_drain = was_in_service_ && run_.result.kind == RolloutResult::Kind::postponed;
  if (run_.result.kind == RolloutResult::Kind::postponed) {
    declined_ = run_.result.reason;
    if (has_drained_ && !has_spared_all_) run_.not_now_ms = ports_.executor.wall_clock_ms();
  }
  save_or_warn();
  if (run_.phase == RunPhase::checking) {
    const bool would_wait = has_to_put_back() || options_.has_check || options_.has_settle_time;
    if (late_signal_ == 0 || !would_wait) return Step::settle;
    return on_settled(Settled::interrupted, late_signal_, lost);
  }
  if (lost || !run_.needs_reboot) return end_work(lost);
  if (run_.reboots_if_needed) {
    return late_signal_ != 0 ? on_reboot(Reboot::interrupted, late_signal_, false) : Step::reboot;
  }
  const bool has_failed =
      run_.phase == RunPhase::ending && run_.result.kind == RolloutResult::Kind::broken;
  return has_failed && end.started && end.cause != EndCause::overtime ? Step::await_shutdown
                                                                      : end_work(false);
}

HostStep RolloutHostMachine::on_shutdown(bool is_going_down) {
  if (is_going_down) {
    run_.blame_shutdown();
    save_or_warn();
  }
  return end_work(false);
}

HostStep RolloutHostMachine::on_reboot(Reboot reboot, int signal, bool lost) {
  outcome_.emplace(Outcome{.signal = signal});
  if (reboot != Reboot::begun) run_.result = {};
  run_.boot = boot();
  if (reboot == Reboot::not_needed) {
    ports_.tell("no reboot is needed");
    run_.needs_reboot = false;
    run_.phase = RunPhase::checking;
    return work();
  }
  if (reboot == Reboot::failed) {
    run_.break_off("the machine refuses to reboot");
    outcome_.emplace(Error{Errc::refused, run_.result.reason});
  }
  save_or_warn();
  return end_work(lost);
}

HostStep RolloutHostMachine::on_settled(Settled settled, int signal, bool lost) {
  if (settled == Settled::yes && has_to_put_back()) return Step::put_back;
  run_.end_check(settled);
  outcome_.emplace(Outcome{.signal = signal});
  if (settled == Settled::check_cannot_run) {
    ports_.warn("the line of --until cannot be run");
    outcome_.emplace(Outcome{.status = static_cast<int>(ExitStatus::failed)});
  }
  if (settled == Settled::timed_out) outcome_.emplace(Error{Errc::refused, run_.result.reason});
  return end_work(lost);
}

HostStep RolloutHostMachine::on_put_back(const Result<void>& done, int signal, bool lost) {
  outcome_.emplace(Outcome{.signal = signal});
  if (done) {
    const bool is_first = !std::exchange(has_put_back_, true);
    run_.is_drained = run_.is_drained && drain_host().empty();
    run_.awaited.clear();
    const std::string instances = drainer_->instances();
    if (!instances.empty()) ports_.tell("back in service: " + instances);
    // A new version may crash on its first requests, so keep the permit while it begins to serve.
    if (is_first && signal == 0 && !lost && options_.stay_time.count() != 0) {
      run_.awaited = drainer_->returned_instances();
    }
    if (!run_.awaited.empty()) {
      save_or_warn();
      return Step::put_back;
    }
    run_.end_check(Settled::yes);
  } else if (signal == 0 && !lost) {
    const std::string how = has_spared_all_ || !run_.is_drained ? ": " : ", and stays drained: ";
    outcome_.emplace(Error{Errc::refused, formatted("{} has failed{}{}", options_.request.id, how,
                                                    done.error().message)});
    run_.break_off(done.error().message);
  }
  return end_work(lost);
}

HostStep RolloutHostMachine::on_drain_undone(const Result<void>& done, int signal) {
  if (signal != 0) outcome_.emplace(Outcome{.signal = signal});
  has_tried_undo_ = true;
  if (std::exchange(ends_left_drain_, false)) {
    if (!done) return keep_left_drain(done.error().message);
    ports_.tell(options_.request.id + " is healthy again, so its drain has ended");
    run_.may_undo_drain = true;
  }
  if (done && std::exchange(run_.may_undo_drain, false)) {
    run_.is_drained = run_.is_drained && drain_host().empty();
    run_.awaited.clear();
    save_or_warn();
  }
  if (!done && done.error().code != Errc::permission_denied) {
    ports_.warn("instances at " + drain_host() + " may stay drained: " + done.error().message);
  }
  return record();
}

HostStep RolloutHostMachine::end_work(bool lost) {
  has_worked_ = true;
  was_lost_ = lost;
  if (run_.phase == RunPhase::ending) return record();
  if (lost && keeper_ && keeper_->has_yielded()) {
    was_lost_ = false;
    ports_.tell("giving " + what_ + " back: the next run installs the later version");
    outcome_.emplace(Outcome{.status = kNotNowStatus});
    return postpone("a later version has started");
  }
  if (lost) {
    outcome_.emplace(Outcome{.status = kLostStatus});
    return postpone(kRevokedReason);
  }
  if (run_.phase == RunPhase::rebooting) {
    ports_.tell("keeping " + what_ + " until this machine has booted; run this command again then");
  } else {
    ports_.warn(what_ + " stays held: run this line again to go on");
  }
  return Step::exit;
}

HostStep RolloutHostMachine::postpone(std::string why) {
  run_.postpone(std::move(why));
  return record();
}

// Records the result even if it was recorded before, in case the store was restored since.
HostStep RolloutHostMachine::record() {
  if (run_.phase == RunPhase::ending) save_or_warn();
  return run_.may_undo_drain && !has_tried_undo_ ? Step::undo_drain : Step::record;
}

HostStep RolloutHostMachine::on_recorded(const Result<void>& recorded, int signal) {
  const bool is_new = run_.phase == RunPhase::ending;
  const RolloutResult result = run_.result;
  const bool is_success = result.kind == RolloutResult::Kind::success;
  // If the store lacked the success, a restore may also have brought back the host's drain.
  if (recorded && is_success && signal == 0 && keeper_ && keeper_->has_sent_result() &&
      !drain_host().empty() && !std::exchange(has_put_back_, true)) {
    return Step::undo_drain;
  }
  const bool is_over = recorded || recorded.error().code == Errc::not_held;
  if (is_new && is_over) note_recorded(recorded.has_value());
  if (is_new && !is_over) {
    ports_.warn("the store may not have the result; the next run of this line tells it");
  }
  // If the run has failed, report the run's failure instead of an error in recording it.
  const bool has_failed = outcome_ && (!outcome_->has_value() || outcome().value().status != 0 ||
                                       outcome().value().signal != 0);
  if (!has_failed && signal != 0) return exit(Outcome{.signal = signal});
  if (!has_failed && !is_over) return exit(recorded.error());
  if (!is_over && signal == 0) ports_.warn(recorded.error().message);
  if (was_lost_) ports_.warn(what_ + " was taken away, by an operator or at its deadline");
  if (outcome_ && recorded && is_success && !has_failed && may_owe_recheck()) {
    options_.request.rechecks_only = true;
    return acquire();
  }
  const bool is_interrupted = signal != 0 || (outcome_ && *outcome_ && (*outcome_)->signal != 0);
  if (recorded && !is_interrupted && has_left_drain() && keeper_ && keeper_->is_host_cleared() &&
      !std::exchange(has_checked_left_drain_, true)) {
    recheck_ticket_ = 0;
    return Step::recheck;
  }
  if (outcome_) return Step::exit;
  if (result.kind == RolloutResult::Kind::broken) {
    return exit(Error{Errc::refused, options_.request.id + " has failed: " + result.reason});
  }
  // Under a standing plan, requesting another permit would reboot the host a second time.
  const bool has_served = run_.version.empty() && is_success;
  return is_new && has_served ? exit(Outcome{}) : acquire();
}

void RolloutHostMachine::note_recorded(bool is_held) {
  if (run_.result.kind == RolloutResult::Kind::success) {
    static_cast<void>(files_.remove_checkpoint());
    ports_.tell(formatted("{} is done{}{}", options_.request.id,
                          run_.version.empty() ? "" : " with ", run_.version));
  } else if (is_held && run_.result.kind == RolloutResult::Kind::broken) {
    ports_.warn(what_ + " stays held until an operator retries, skips or releases this host");
  }
  const bool has_failed = run_.result.kind == RolloutResult::Kind::failure ||
                          run_.result.kind == RolloutResult::Kind::broken;
  // Skip this warning if the outcome is an error, whose message has the same information.
  if (has_failed && run_.is_drained && !has_spared_all_ && (!outcome_ || *outcome_)) {
    ports_.warn(options_.request.id +
                " has failed, and stays drained until it succeeds after a retry" +
                (run_.version.empty() ? "" : " or with a better version"));
  }
  run_.recorded();
  save_or_warn();
  files_.close_request();
}

HostStep RolloutHostMachine::exit(Result<Outcome> outcome) {
  outcome_.emplace(std::move(outcome));
  return Step::exit;
}

std::shared_ptr<rollout::RolloutKeeper> RolloutHostMachine::keeper(
    rollout::RolloutKeeper::Goal goal) {
  RolloutResult result = run_.result;
  result.warning = joined(run_.warnings, "; and that ");
  keeper_ = std::make_shared<rollout::RolloutKeeper>(options_.rollout, permit(), goal, result,
                                                     run_.phase == RunPhase::ended);
  if (goal != rollout::RolloutKeeper::Goal::record) {
    keeper_->yield_to_later_version(run_.phase == RunPhase::checking);
  }
  return keeper_;
}

// The drain time is needed only before the command. After a reboot, no request is in flight.
std::shared_ptr<DrainMachine> RolloutHostMachine::drainer(DrainMachine::Goal goal) {
  const bool waits = goal == DrainMachine::Goal::drain && run_.phase == RunPhase::working;
  DrainScope scope = options_.drain_scope;
  scope.is_off = drain_host().empty();
  // Missing read permission for the registry is an error only if a flag asked for the drain.
  const bool is_optional =
      scope.is_off || scope.spares_last || (options_.drains_own_hosts && run_.starts > 0);
  drainer_ = std::make_shared<DrainMachine>(
      DrainMachine::Config{.rollout = options_.rollout,
                           .holder = permit().holder,
                           .host = drain_host(),
                           .goal = ends_left_drain_ ? DrainMachine::Goal::put_back_now : goal,
                           .drain_time = waits ? Duration(options_.drain_time) : Duration(),
                           .is_proven = options_.has_check && !scope.is_off,
                           .awaits_hand_over = waits,
                           .host_name = options_.host_name,
                           .has_begun = run_.starts > 0,
                           .is_optional = is_optional,
                           .fingerprint = options_.request.fingerprint,
                           .containers = options_.containers,
                           .script = options_.script,
                           .check = options_.check,
                           .scope = scope,
                           .awaited = run_.awaited,
                           .stay_time = options_.stay_time,
                           .own_hosts = options_.own_hosts,
                           .is_host_foreign = options_.is_drain_host_foreign,
                           .listeners_at = options_.listeners_at,
                           .is_in_service = has_put_back_});
  return drainer_;
}

std::shared_ptr<DrainMachine> RolloutHostMachine::drain_keeper() {
  if (!has_drained_ || drain_host().empty()) return nullptr;
  drainer_ = std::make_shared<DrainMachine>(drainer_->keeper());
  return drainer_;
}

// If the plan has a deadline, a slow host fails by missing it, so the check needs no timeout. After
// an operator's retry, the permit has the plan's current deadline.
Instant RolloutHostMachine::check_deadline() const {
  const bool has_deadline =
      run_.is_retry ? plan_.terms.deadline.count() != 0 : permit().holder.deadline_ms != 0;
  return has_deadline ? Instant::max() : ports_.executor.now() + kWaitWithoutDeadline;
}

// Prefer the permit's address, so that a run without --drain-host still ends the drain.
std::string RolloutHostMachine::drain_host() const {
  const std::string admitted = permit().holder.drain_host;
  return registry::canonical_host(admitted.empty() ? options_.request.drain_host : admitted);
}

// Whether a run under a standing plan has left the host drained, and --until can end the drain.
bool RolloutHostMachine::has_left_drain() const {
  return run_.phase == RunPhase::ended && run_.is_drained && run_.version.empty() &&
         options_.has_check;
}

bool RolloutHostMachine::may_owe_recheck() const {
  return keeper_ && keeper_->plan().value_or(plan_).terms.recheck;
}

Boot RolloutHostMachine::boot() const {
  const Duration uptime = ports_.executor.now().time_since_epoch();
  return {boot_id_, std::chrono::duration_cast<std::chrono::milliseconds>(uptime).count()};
}

Result<bool> RolloutHostMachine::has_checkpoint() const {
  return files_.checkpoint().transform([](const auto& text) { return !text.value_or("").empty(); });
}

// A failed save is only a warning, so that the result reaches the store even on a full disk.
void RolloutHostMachine::save_or_warn() {
  if (const Result<void> saved = files_.save(run_.encode()); !saved) {
    ports_.warn(saved.error().message);
  }
}

}  // namespace conclave::runner
