#include "tests/sim/election/model_guardian.h"

#include <algorithm>
#include <utility>

namespace conclave::sim {

using namespace std::chrono_literals;
using runner::HookAction;
using runner::HookJob;

ModelGuardian::ModelGuardian(World& world, const Executor& clock, ElectionChecker& checker,
                             ServiceState& state, const ServiceFaults& faults, Duration ttl,
                             std::function<void(election::Report)> report)
    : world_(world),
      clock_(clock),
      checker_(checker),
      state_(state),
      faults_(faults),
      report_(std::move(report)),
      kill_margin_(margins_for(ttl).kill),
      machine_(
          {.ttl = ttl, .timeout = 5s, .demotion_timeout = ttl, .has_command = world.chance(1, 2)}) {
}

void ModelGuardian::order(const election::Order& order) {
  using Kind = election::Order::Kind;
  if (order.kind == Kind::lead) {
    own_key_ = order.key;
    valid_until_ = order.valid_until;
    has_deadline_ = true;
  } else if (order.kind == Kind::stop) {
    if (order.reason == election::StopReason::lost && clock_.now() + kill_margin_ < valid_until_) {
      has_deadline_ = false;
      state_.demotes_on.clear();
    }
  } else if (order.kind == Kind::clean_up) {
    state_.undemoted = true;
  } else if (order.kind != Kind::prepare) {
    leader_key_ = order.key;
  }
  machine_.on_order(clock_.now(), order);
  act();
}

void ModelGuardian::extend(Instant valid_until) {
  if (valid_until <= valid_until_) return;
  valid_until_ = valid_until;
  machine_.extend(clock_.now(), valid_until);
  act();
}

void ModelGuardian::abandon() {
  if (crashed_) return;
  if (state_.undemoted) checker_.count("demotions left to the guardian");
  machine_.abandon(clock_.now());
  act();
}

void ModelGuardian::crash() {
  crashed_ = true;
  state_.undemoted = false;
  state_.acts_on.clear();
  state_.demotes_on.clear();
}

void ModelGuardian::act() {
  for (const HookAction& action : machine_.take_actions()) {
    Job& job = action.job == HookJob::command ? command_ : hook_;
    switch (action.kind) {
      case HookAction::Kind::start:
        start(action.job);
        break;
      case HookAction::Kind::ask:
      case HookAction::Kind::terminate:
        end_within(job, 0ms, world_.chance(faults_.slow, 100) ? KillSchedule::kGrace : 20ms,
                   action.job == HookJob::command);
        break;
      case HookAction::Kind::kill:
        end_within(job, 0ms, 20ms, action.job == HookJob::command);
        break;
      case HookAction::Kind::report:
        if (action.report == election::Report::demoted && (state_.undemoted || command_.run != 0)) {
          checker_.fail("the guardian of " + state_.config.value + " skips a demotion");
        }
        report_(action.report);
        break;
    }
  }
  const Instant when = machine_.timer();
  if (std::exchange(armed_for_, when) == when || when == Instant::max()) return;
  // The clock may run fast; a timer that comes early is set again.
  world_.after(std::max<Duration>((when - clock_.now()) * 97 / 100, 1ms), [this, when] {
    if (crashed_ || armed_for_ != when) return;
    armed_for_ = Instant::max();
    machine_.on_timer(clock_.now());
    act();
  });
}

void ModelGuardian::start(HookJob kind) {
  Job& job = kind == HookJob::command ? command_ : hook_;
  if (job.run != 0) checker_.fail(state_.config.value + " runs two hooks at once");
  job = {++runs_, kind, kind == HookJob::follow ? leader_key_ : own_key_};
  if (kind == HookJob::command) {
    if (faults_.slow != 0 && world_.chance(1, 10)) end_within(job, 0s, 5s, true);
    return note_acting();
  }
  if (kind != HookJob::demote && kind != HookJob::prepare && state_.undemoted) {
    checker_.fail("the guardian of " + state_.config.value + " skips a demotion");
  }
  if (kind == HookJob::promote) {
    state_.undemoted = awaits_demotion_ = true;
    state_.follows.clear();
  }
  const bool is_first = kind == HookJob::demote && std::exchange(awaits_demotion_, false);
  if (is_first && has_deadline_ && clock_.now() + kill_margin_ < valid_until_) {
    state_.demotes_on = own_key_;
  }
  note_acting();
  const std::uint64_t fails = kind == HookJob::promote  ? faults_.promotion_fails
                              : kind == HookJob::demote ? faults_.demotion_fails
                                                        : faults_.following_fails;
  if (world_.chance(faults_.slow, is_first ? 100 : 500)) return;  // it hangs
  const Duration longest = world_.chance(faults_.slow, 100) ? 2s : 50ms;
  end_within(job, 0ms, longest, !world_.chance(fails, 100));
}

void ModelGuardian::end_within(Job& job, Duration from, Duration to, bool succeeds) {
  world_.after(world_.between(from, to), [this, &job, run = job.run, succeeds] {
    if (!crashed_ && run != 0 && job.run == run) on_end(job, succeeds);
  });
}

void ModelGuardian::on_end(Job& job, bool succeeded) {
  job.run = 0;
  if (job.kind == HookJob::promote && succeeded) checker_.on_promoted(job.key);
  if (job.kind == HookJob::follow) state_.follows = succeeded ? job.key : "";
  if (job.kind == HookJob::demote) {
    state_.demotes_on.clear();
    if (succeeded) state_.undemoted = false;
  }
  note_acting();
  machine_.on_end(clock_.now(), job.kind, succeeded);
  act();
}

void ModelGuardian::note_acting() {
  const bool acts = awaits_demotion_ || command_.run != 0;
  if (acts && state_.acts_on.empty()) checker_.on_acting(state_, own_key_);
  state_.acts_on = acts ? own_key_ : "";
}

}  // namespace conclave::sim
