#include "conclave/runner/hooks/hook_machine.h"

#include <algorithm>
#include <array>
#include <utility>

#include "conclave/base/check.h"

namespace conclave::runner {
namespace {

// Whether the hook runs during a term, and must not outlast the term.
bool needs_leadership(HookJob job) {
  return job == HookJob::prepare || job == HookJob::set_copies;
}

}  // namespace

const char* hook_name(HookJob job) {
  constexpr std::array kNames{"on-leader", "on-follower",      "on-demote", "COMMAND",
                              "on-detach", "before-hand-over", "set-copies"};
  return kNames.at(std::to_underlying(job));
}

void HookMachine::on_order(Instant now, const election::Order& order) {
  using election::StopReason;
  using Kind = election::Order::Kind;
  switch (order.kind) {
    case Kind::lead:
      if (order.continues && term_ != Term::leading) break;
      enter(Term::due, Urgency::patient);
      // A lost lease has the earliest possible Instant, so clamp it before margins are subtracted.
      valid_until_ = std::max(order.valid_until, Instant{});
      break;
    case Kind::stop:
      // If our key is lost, the demotion no longer needs a deadline. Keep the deadline if it is
      // near, because the key may then be gone only because our own session has expired.
      if (order.reason == StopReason::lost && hook_ && now + margins_.kill < valid_until_) {
        hook_->has_deadline = false;
      }
      begin_stop(order.reason == StopReason::lost          ? Urgency::lost
                 : order.reason == StopReason::out_of_time ? Urgency::urgent
                 : order.reason == StopReason::quit        ? Urgency::patient
                                                           : Urgency::orderly,
                 order.reason);
      break;
    case Kind::follow:
    case Kind::wait:
      stop_following();
      following_due_ = order.kind == Kind::follow;
      if (following_due_) stop_detaching();
      if (order.kind == Kind::wait) ++unanswered_waits_;
      if (term_ == Term::none && !detach_due_) forget_failures();
      break;
    case Kind::detach:
      stop_following();
      detach_due_ = true;
      detaches_newest_ = false;
      if (term_ == Term::none) forget_failures();
      break;
    case Kind::prepare:
      preparation_due_ = term_ == Term::leading;
      break;
    case Kind::set_copies:
      setting_copies_due_ =
          term_ == Term::leading || term_ == Term::promoting || term_ == Term::due;
      break;
    case Kind::clean_up:
      enter(Term::stopping, Urgency::lost);
      reason_ = StopReason::lost;
      demotion_due_ = true;
      break;
    case Kind::guard:
      if (term_ == Term::none) {
        enter(Term::guarded, Urgency::patient);
        demotion_due_ = true;
      }
      if (term_ == Term::guarded) valid_until_ = order.valid_until;
      report(election::Report::guarded);
      break;
    case Kind::pause:
      pause();
      break;
  }
  advance(now);
}

void HookMachine::enter(Term term, Urgency urgency) {
  term_ = term;
  urgency_ = urgency;
  reason_ = election::StopReason::hand_over;
  demotes_silently_ = term == Term::guarded;
  preparation_due_ = setting_copies_due_ = false;
  stop_following();
  stop_detaching();
  forget_failures();
}

// Ends the term without a demotion, unless the demotion has already begun.
void HookMachine::pause() {
  // A command must never run without a deadline.
  const bool may_pause = (term_ == Term::leading && !command_) || term_ == Term::guarded;
  if (may_pause || demotes_silently_) report(election::Report::paused);
  if (!may_pause) return;
  term_ = Term::none;
  demotion_due_ = false;
}

void HookMachine::extend(Instant now, Instant valid_until) {
  valid_until_ = std::max(valid_until_, valid_until);
  advance(now);
}

void HookMachine::abandon(Instant now) {
  stop_following();
  stop_detaching();
  // The candidate is gone and nobody renews the lease, so demote the service.
  begin_stop(Urgency::orderly, election::StopReason::out_of_time);
  advance(now);
}

void HookMachine::on_end(Instant now, HookJob job, bool succeeded) {
  if (job == HookJob::command) {
    command_.reset();
    if (acts()) report(succeeded ? election::Report::work_ended : election::Report::out_of_time);
    if (!succeeded) begin_stop(Urgency::urgent, election::StopReason::out_of_time);
  } else {
    // A hook that we have terminated counts as failed, even if it exits with 0.
    const bool was_left_alone = hook_ && hook_->force == HookAction::Kind::start;
    hook_.reset();
    on_hook_end(now, job, succeeded && was_left_alone);
  }
  advance(now);
}

void HookMachine::on_hook_end(Instant now, HookJob job, bool succeeded) {
  using election::Report;
  if (job == HookJob::promote) {
    if (term_ != Term::promoting) return;
    if (!succeeded) {
      report(Report::promotion_failed);
      return begin_stop(Urgency::orderly, election::StopReason::promotion_failed);
    }
    if (now >= valid_until_ - margins_.terminate) return;
    term_ = Term::leading;
    if (rules_.has_command) command_ = start(HookJob::command, now);
    return report(Report::promoted);
  }
  if (job == HookJob::prepare) {
    if (term_ == Term::leading) report(succeeded ? Report::prepared : Report::preparation_failed);
    return;
  }
  if (job == HookJob::set_copies) {
    if (term_ != Term::leading || setting_copies_due_) return;
    return report(succeeded ? Report::copies_set : Report::setting_copies_failed);
  }
  if (job == HookJob::follow && !follows_newest_) return;
  if (job == HookJob::detach && !detaches_newest_) return;
  (job == HookJob::follow   ? following_due_
   : job == HookJob::detach ? detach_due_
                            : demotion_due_) = !succeeded;
  if (succeeded) {
    forget_failures();
    if (job == HookJob::follow) report(Report::followed);
    if (job == HookJob::detach) report(Report::detached);
    return;
  }
  has_failed_ = true;
  retry_at_ = now + pauses_.next();
  if (job != HookJob::demote && !std::exchange(told_failure_, true)) {
    report(job == HookJob::follow ? Report::following_failed : Report::detach_failed);
  }
}

void HookMachine::on_progress(Instant now) {
  if (hook_) hook_->limit = now + timeout_of(hook_->job);
  advance(now);
}

std::optional<Duration> HookMachine::exceeded_limit() const {
  if (!hook_ || !hook_->has_timed_out) return std::nullopt;
  return timeout_of(hook_->job);
}

void HookMachine::begin_stop(Urgency urgency, election::StopReason reason) {
  if (term_ == Term::none) return;
  reason_ = std::max(reason_, reason);
  term_ = Term::stopping;
  urgency_ = std::max(urgency_, urgency);
}

void HookMachine::stop_following() {
  following_due_ = follows_newest_ = false;
  if (hook_ && hook_->job == HookJob::follow) force(*hook_, HookAction::Kind::terminate);
}

void HookMachine::stop_detaching() {
  detach_due_ = detaches_newest_ = false;
  if (hook_ && hook_->job == HookJob::detach) force(*hook_, HookAction::Kind::terminate);
}

void HookMachine::advance(Instant now) {
  wake_at_ = Instant::max();
  const bool runs_follow_hook = hook_ && hook_->job == HookJob::follow;
  for (; unanswered_waits_ > 0 && !runs_follow_hook; --unanswered_waits_) {
    report(election::Report::waiting);
  }
  if (term_ != Term::none && has_come(now, valid_until_ - margins_.terminate)) {
    if (acts()) report(election::Report::out_of_time);
    begin_stop(Urgency::urgent, election::StopReason::out_of_time);
  }
  if (term_ == Term::stopping) wind_down(now);
  if (hook_ && needs_leadership(hook_->job) && term_ != Term::leading) {
    force(*hook_, HookAction::Kind::terminate);
  }
  if (!hook_) start_due_hook(now);
  if (hook_ && hook_->force == HookAction::Kind::start && has_come(now, hook_->limit)) {
    hook_.value().has_timed_out = true;
    force(hook_.value(), HookAction::Kind::terminate);
  }
  check_invariants(now);
}

void HookMachine::check_invariants(Instant now) const {
  CONCLAVE_CHECK(!acts() || term_ == Term::due || demotion_due_, "a promotion ends in a demotion");
  CONCLAVE_CHECK(term_ != Term::none || !demotion_due_, "a term lasts until its demotion");
  CONCLAVE_CHECK(!acts() || (now < wake_at_ && wake_at_ <= valid_until_ - margins_.terminate),
                 "a term has a timer for its deadline");
  const bool replicates = hook_ && (hook_->job == HookJob::follow || hook_->job == HookJob::detach);
  CONCLAVE_CHECK(term_ == Term::none || !replicates || hook_->force != HookAction::Kind::start,
                 "a term ends the hooks of a follower");
}

void HookMachine::start_due_hook(Instant now) {
  if (term_ == Term::due) {
    term_ = Term::promoting;
    forget_failures();
    demotion_due_ = true;
    hook_ = start(HookJob::promote, now);
  } else if (term_ == Term::leading && std::exchange(setting_copies_due_, false)) {
    hook_ = start(HookJob::set_copies, now);
  } else if (term_ == Term::leading && std::exchange(preparation_due_, false)) {
    hook_ = start(HookJob::prepare, now);
  } else if (term_ == Term::none && (following_due_ || detach_due_) && has_come(now, retry_at_)) {
    (following_due_ ? follows_newest_ : detaches_newest_) = true;
    hook_ = start(following_due_ ? HookJob::follow : HookJob::detach, now);
  }
}

void HookMachine::wind_down(Instant now) {
  using Kind = HookAction::Kind;
  const bool hurries = urgency_ >= Urgency::urgent;
  const Instant kill_at = valid_until_ - margins_.kill;
  if (command_) {
    const Kind gently = urgency_ == Urgency::patient ? Kind::ask : Kind::terminate;
    force(*command_, urgency_ == Urgency::lost || has_come(now, kill_at) ? Kind::kill : gently);
  }
  if (hook_ && hook_->job != HookJob::demote && hook_->job != HookJob::follow) {
    force(*hook_, hurries ? Kind::kill : Kind::terminate);
  }
  // The candidate may release its key after this report, so wait until the command is gone.
  if (demotion_due_ && has_failed_ && !command_ && !std::exchange(told_failure_, true)) {
    report(election::Report::demotion_failed);
  }
  if (demotion_due_ && !hook_ && (!command_ || hurries) && has_come(now, retry_at_)) {
    Running demotion = start(HookJob::demote, now);
    demotion.has_deadline = urgency_ != Urgency::lost && now < kill_at;
    hook_ = demotion;
  }
  if (hook_ && hook_->has_deadline && has_come(now, valid_until_)) {
    force(hook_.value(), Kind::kill);
  }
  if (demotion_due_ || command_) return;
  term_ = Term::none;
  report(election::Report::demoted);
}

HookMachine::Running HookMachine::start(HookJob job, Instant now) {
  actions_.push_back({.kind = HookAction::Kind::start, .job = job});
  return {.job = job, .limit = now + timeout_of(job)};
}

Duration HookMachine::timeout_of(HookJob job) const {
  return job == HookJob::demote   ? rules_.demotion_timeout
         : job == HookJob::follow ? rules_.follow_timeout
                                  : rules_.timeout;
}

void HookMachine::force(Running& running, HookAction::Kind kind) {
  if (kind <= running.force) return;
  running.force = kind;
  actions_.push_back({.kind = kind, .job = running.job});
}

void HookMachine::report(election::Report what) {
  using election::Report;
  if (demotes_silently_ &&
      (what == Report::out_of_time || what == Report::demotion_failed || what == Report::demoted)) {
    return;
  }
  actions_.push_back({.kind = HookAction::Kind::report, .report = what});
}

void HookMachine::forget_failures() {
  retry_at_ = {};
  pauses_.reset();
  has_failed_ = told_failure_ = false;
}

bool HookMachine::has_come(Instant now, Instant when) {
  if (now < when) wake_at_ = std::min(wake_at_, when);
  return now >= when;
}

std::vector<HookAction> HookMachine::take_actions() {
  return std::exchange(actions_, {});
}

}  // namespace conclave::runner
