#include "conclave/rollout/orders/plan_change.h"

#include <string>

#include "conclave/base/text/format.h"
#include "conclave/rollout/plan/time_zones.h"

namespace conclave::rollout {

RolloutPlan PlanChange::applied_to(RolloutPlan plan) const {
  for (const auto& edit : edits_) edit(plan);
  return plan;
}

// `rollout set` changes only the settings on its command line. `rollout start` keeps the safeguards
// too, because waiting hosts would otherwise get the new version without safeguards. Even --reset
// keeps the maintenance windows and blackouts, so that hosts do not upgrade at any hour.
Result<RolloutPlan> PlanChange::plan_after(RolloutOrder::Kind kind,
                                           const RolloutState& stored) const {
  const bool starts = kind == RolloutOrder::Kind::start;
  RolloutPlan plan = stored.plan;
  const RolloutPlan own = named();
  if (starts && !resets_) {
    // These three settings are not inherited, because their defaults are the safest values.
    plan.limit = RolloutPlan().limit;
    plan.ignore_groups = false;
    plan.failure_budget = RolloutPlan().failure_budget;
    plan.version = own.version;
    if (own.fleet != 0) plan.hosts.clear();
    if (own.is_standing()) {
      plan.waves.clear();
      plan.canaries.clear();
    }
  } else if (starts) {
    plan = {.windows = stored.plan.windows, .blackouts = stored.plan.blackouts};
  }
  plan = applied_to(std::move(plan));
  // Releasing overdue permits kills scripts, so inherit that setting only with the old deadline.
  const bool keeps_deadline = plan.deadline.count() != 0 && own.deadline.count() == 0;
  if (starts && !keeps_deadline) plan.release_overdue = own.release_overdue;
  if (starts && plan.wave_sizes().empty()) {
    plan.recheck = own.recheck;
    plan.soak = own.soak;
  }
  if (!plan.hosts.empty()) plan.fleet = std::ssize(plan.hosts);
  if (own.fleet != 0 && own.fleet != plan.fleet) {
    return Error{Errc::invalid_argument,
                 formatted("--fleet is {}, but the list has {} hosts: leave --fleet out, or change "
                           "the list with --hosts",
                           own.fleet, plan.fleet)};
  }
  // --soak without a version is also wrong, but RolloutPlan::check() has a better message for that.
  if (own.soak.count() != 0 && !plan.is_standing() && plan.wave_sizes().empty()) {
    return Error{Errc::invalid_argument, "--soak lies between waves: it needs --waves or --canary"};
  }
  const bool is_one_wave = plan.waves.size() == 1 &&
                           (plan.waves.front() == Share{100, true} ||
                            (plan.fleet > 0 && plan.waves.front() == Share{plan.fleet, false}));
  if (is_one_wave && (own.soak.count() != 0 || own.recheck)) {
    return Error{Errc::invalid_argument,
                 "--soak and --recheck lie between waves, but --waves names a single wave: "
                 "begin with a smaller one, as in --waves 1,100%"};
  }
  return plan;
}

Result<RolloutPlan> PlanChange::commit(const Rollout& rollout, RolloutOrder::Kind kind,
                                       const Check& check) const {
  constexpr int kTriesMax = 20;
  const bool starts = kind == RolloutOrder::Kind::start;
  const bool names_times = !named().windows.empty() || !named().blackouts.empty();
  for (int tries = 1;; ++tries) {
    Result<RolloutState> stored = rollout.status();
    if (!stored && starts && stored.error().code == Errc::not_found) stored = RolloutState{};
    if (!stored) return stored.error();
    Result<RolloutPlan> plan = plan_after(kind, *stored);
    if (!plan) return plan;
    if (auto good = check ? check(*stored, *plan) : Result<void>(); !good) return good.error();
    const bool inherited = starts && !resets_ && stored->revision != 0;
    const bool replaces_list = names_hosts_ || (starts && named().fleet != 0);
    const Result<void> done = rollout.order({.kind = kind,
                                             .plan = *plan,
                                             .force = replaces_list,
                                             .if_revision = stored->revision,
                                             .inherited = inherited,
                                             .local_zone = names_times ? local_zone_name() : ""});
    if (done) return plan;
    Error error = done.error();
    // --reset keeps the inherited windows, so this check does not need the real time.
    if (inherited && error.code == Errc::invalid_argument && named().check(/*now_ms=*/0)) {
      error.message += " (settings are inherited from the last plan; change them, or add --reset)";
    }
    if (error.code != Errc::mismatch || tries == kTriesMax) return error;
  }
}

}  // namespace conclave::rollout
