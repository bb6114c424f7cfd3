#include "conclave/runner/permit/rollout_host.h"

#include <chrono>
#include <utility>

#include "conclave/rollout/windows.h"
#include "conclave/runner/planted_bugs.h"

namespace conclave::runner {
namespace {

using HostStep = RolloutHostMachine::Step;
using RunPhase = RolloutRun::Phase;

constexpr const char* kRevokedReason = "the permit was taken away";

}  // namespace

Result<std::optional<RolloutRun>> RolloutHostMachine::load(Disk& disk,
                                                           const RolloutHostOptions& options) {
  auto loaded = RolloutRun::files(disk, options.rollout, options.request.id).load<RolloutRun>();
  if (!loaded) return loaded;
  std::optional<RolloutRun>& run = *loaded;
  if (run && run->machine_id != options.request.machine) run.reset();
  return loaded;
}

RolloutHostMachine::RolloutHostMachine(Host host, RolloutHostOptions options, std::string boot_id)
    : host_(std::move(host)),
      options_(std::move(options)),
      boot_id_(std::move(boot_id)),
      what_("the permit of " + options_.rollout),
      files_(RolloutRun::files(host_.disk, options_.rollout, options_.request.id)) {}

HostStep RolloutHostMachine::start(const std::optional<RolloutRun>& saved) {
  if (!saved || (saved->phase == RunPhase::ended && options_.resume_only)) return acquire();
  run_ = *saved;
  const Result<bool> checkpoint = has_checkpoint();
  if (!checkpoint) return exit(checkpoint.error());
  run_.resume(boot(), *checkpoint);
  if (run_.phase >= RunPhase::ending) return record();
  return CONCLAVE_PLANTED(resumes_unconfirmed) ? work(true) : Step::confirm;
}

HostStep RolloutHostMachine::on_confirmed(const Result<void>& held, int signal) {
  if (signal != 0) return exit(Outcome{.signal = signal});
  if (held) return work(/*is_resumed=*/true);
  if (held.error().code != Errc::not_held) return exit(held.error());
  host_.warn(held.error().message);
  return postpone(kRevokedReason);
}

HostStep RolloutHostMachine::acquire() {
  return options_.resume_only ? exit(Outcome{}) : Step::acquire;
}

HostStep RolloutHostMachine::on_admission(const Result<RolloutAdmission>& answer, int signal) {
  if (answer && answer->permit) return begin(answer->permit.value(), signal);
  if (signal != 0) return exit(Outcome{.signal = signal});
  if (!answer) return exit(answer.error());
  const RolloutRefusal& refusal = answer->refusal;
  if (!refusal.is_final()) {
    host_.tell("not admitted: " + refusal.text);
    return exit(Outcome{.status = options_.timeout_status});
  }
  if (refusal.reason != RolloutReason::done && refusal.reason != RolloutReason::skipped) {
    return exit(Error{Errc::refused, refusal.text});
  }
  host_.tell(refusal.text);
  return exit(Outcome{});
}

HostStep RolloutHostMachine::begin(const RolloutPermit& given, int signal) {
  const bool keeps_checkpoint = run_.leaves_checkpoint_for(given.version);
  const Result<void> ready = keeps_checkpoint ? Result<void>() : files_.remove_checkpoint();
  const Result<bool> checkpoint = has_checkpoint();
  run_ = run_.successor(given, options_.request.machine, options_.reboots,
                        keeps_checkpoint && checkpoint && *checkpoint);
  if (signal != 0) outcome_.emplace(Outcome{.signal = signal});
  if (run_.phase == RunPhase::ending) return record();
  if (!ready) {
    outcome_.emplace(ready.error());
    return postpone(ready.error().message);
  }
  return signal != 0 ? postpone("interrupted before it began") : work(/*is_resumed=*/false);
}

// The command starts only after the disk has the run, so that a crash cannot hide it.
HostStep RolloutHostMachine::work(bool is_resumed) {
  const bool is_new = run_.phase == RunPhase::working && run_.starts == 0;
  if (run_.phase == RunPhase::working) run_.begin_command(boot());
  if (const Result<void> saved = files_.save(run_.encode()); !saved) {
    outcome_.emplace(saved.error());
    return is_new ? postpone(saved.error().message) : Step::exit;
  }
  // The windows may have been changed since an earlier process got the permit.
  if (is_new && is_resumed) return Step::read_plan;
  if (is_new) return start_in_window(permit().is_in_window(host_.executor.wall_clock_ms()));
  if (run_.phase == RunPhase::working) return Step::run_command;
  outcome_.emplace(Outcome{});
  const bool skips_reboot = CONCLAVE_PLANTED(done_before_reboot);
  return run_.phase == RunPhase::checking || skips_reboot ? Step::settle : end_work(false);
}

HostStep RolloutHostMachine::on_plan(const Result<RolloutTerms>& terms) {
  const std::int64_t now_ms = host_.executor.wall_clock_ms();
  if (!terms) return start_in_window(permit().is_in_window(now_ms));
  const auto windows = rollout::Windows::parse(terms->plan.windows, terms->plan.blackouts);
  return start_in_window(windows && windows->at(now_ms).open);
}

HostStep RolloutHostMachine::start_in_window(bool is_open) {
  return is_open ? Step::run_command : postpone("the window closed before it began");
}

HostStep RolloutHostMachine::on_command_end(const CommandEnd& end, const Outcome& outcome,
                                            bool lost) {
  outcome_.emplace(outcome);
  if (end.cause == EndCause::lost) return end_work(lost);
  run_.end_command(end, boot());
  save_or_warn();
  return run_.phase == RunPhase::checking ? Step::settle : end_work(lost);
}

HostStep RolloutHostMachine::on_settled(Settled settled, int signal, bool lost) {
  run_.end_check(settled);
  outcome_.emplace(Outcome{.signal = signal});
  if (settled == Settled::check_cannot_run) {
    host_.warn("the line of --until cannot be run");
    outcome_.emplace(Outcome{.status = static_cast<int>(ExitStatus::failed)});
  }
  return end_work(lost);
}

HostStep RolloutHostMachine::end_work(bool lost) {
  has_worked_ = true;
  was_lost_ = lost;
  if (run_.phase == RunPhase::ending) return record();
  if (lost) {
    outcome_.emplace(Outcome{.status = kLostStatus});
    return postpone(kRevokedReason);
  }
  if (run_.phase == RunPhase::rebooting) {
    host_.tell(what_ + " stays held until this machine has booted, and runs this line again");
  } else {
    host_.warn(what_ + " stays held: run this line again to go on");
  }
  return Step::exit;
}

HostStep RolloutHostMachine::postpone(std::string why) {
  run_.postpone(std::move(why));
  return record();
}

// A result that the store has had is recorded again, in case the store was restored from a backup.
HostStep RolloutHostMachine::record() {
  if (run_.phase == RunPhase::ending) save_or_warn();
  return Step::record;
}

HostStep RolloutHostMachine::on_recorded(const Result<void>& recorded, int signal) {
  const bool is_new = run_.phase == RunPhase::ending;
  const RolloutResult result = run_.result;
  const bool is_over = recorded || recorded.error().code == Errc::not_held;
  if (is_new && is_over) note_recorded(recorded.has_value());
  if (is_new && !is_over) {
    host_.warn("the store may not have the result; the next run of this line tells it");
  }
  // The failure of the run itself says more than a failure to record it.
  const bool has_failed = outcome_ && (!outcome_->has_value() || outcome().value().status != 0 ||
                                       outcome().value().signal != 0);
  if (!has_failed && signal != 0) return exit(Outcome{.signal = signal});
  if (!has_failed && !is_over) return exit(recorded.error());
  if (!is_over && signal == 0) host_.warn(recorded.error().message);
  if (was_lost_) host_.warn(what_ + " was taken away, by an operator or at its deadline");
  if (outcome_) return Step::exit;
  if (result.kind == RolloutResult::Kind::broken) {
    return exit(Error{Errc::refused, options_.request.id + " has failed: " + result.reason});
  }
  // In a standing plan, to ask again would be a second reboot for one request.
  const bool has_served = run_.version.empty() && result.kind == RolloutResult::Kind::success;
  return is_new && has_served ? exit(Outcome{}) : acquire();
}

void RolloutHostMachine::note_recorded(bool is_held) {
  if (run_.result.kind == RolloutResult::Kind::success) {
    static_cast<void>(files_.remove_checkpoint());
    host_.tell(options_.request.id + " is done" + (run_.version.empty() ? "" : " with ") +
               run_.version);
  } else if (is_held && run_.result.kind == RolloutResult::Kind::broken) {
    host_.warn(what_ + " stays held until an operator retries, skips or releases this host");
  }
  run_.recorded();
  save_or_warn();
}

HostStep RolloutHostMachine::exit(Result<Outcome> outcome) {
  outcome_.emplace(std::move(outcome));
  return Step::exit;
}

std::shared_ptr<rollout::RolloutKeeper> RolloutHostMachine::keeper(
    rollout::RolloutKeeper::Goal goal) const {
  return std::make_shared<rollout::RolloutKeeper>(
      options_.rollout, rollout::SavedPermit::decode(run_.permit).value(), goal, run_.result);
}

Boot RolloutHostMachine::boot() const {
  const Duration uptime = host_.executor.now().time_since_epoch();
  return {boot_id_, std::chrono::duration_cast<std::chrono::milliseconds>(uptime).count()};
}

Result<bool> RolloutHostMachine::has_checkpoint() const {
  const Result<std::optional<std::string>> bytes = files_.checkpoint();
  if (!bytes) return bytes.error();
  return !bytes->value_or("").empty();
}

// A result has to reach the store also while the disk is full.
void RolloutHostMachine::save_or_warn() {
  if (const Result<void> saved = files_.save(run_.encode()); !saved) {
    host_.warn(saved.error().message);
  }
}

}  // namespace conclave::runner
