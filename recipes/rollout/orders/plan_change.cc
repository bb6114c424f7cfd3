#include "conclave/rollout/orders/plan_change.h"

#include "conclave/rollout/plan/time_zones.h"

namespace conclave::rollout {

RolloutPlan PlanChange::applied_to(RolloutPlan plan) const {
  for (const auto& edit : edits_) edit(plan);
  return plan;
}

// Settings are inherited if failures stopped the previous version. Starting a version clears those
// failures. So if the operator repeats the same `rollout start`, use the answer that the first
// command stored, to produce the same plan again.
bool PlanChange::inherits_from(const RolloutTerms& stored) const {
  const std::string version = named().version;
  if (resets_ || version.empty() || stored.plan.is_standing()) return false;
  return version == stored.plan.version ? stored.inherited : stored.stopped;
}

// `rollout set` changes only the settings on its command line. `rollout start` resets all others,
// but keeps the maintenance windows and blackouts, so that hosts do not upgrade at any hour. If
// failures stopped the previous version, it also keeps safety settings such as canaries and waves,
// because hosts that are still waiting would otherwise get the new version without that protection.
Result<RolloutPlan> PlanChange::plan_after(RolloutOrder::Kind kind,
                                           const RolloutTerms& stored) const {
  const bool starts = kind == RolloutOrder::Kind::start;
  RolloutPlan plan = stored.plan;
  if (starts && inherits_from(stored)) {
    // These three settings are not inherited, because their defaults are the safest values.
    plan.limit = RolloutPlan().limit;
    plan.ignore_groups = false;
    plan.failure_budget = RolloutPlan().failure_budget;
  } else if (starts) {
    plan = {.windows = stored.plan.windows, .blackouts = stored.plan.blackouts};
  }
  plan = applied_to(std::move(plan));
  const RolloutPlan own = named();
  if (starts && plan.deadline.count() == 0) plan.release_overdue = own.release_overdue;
  if (starts && plan.wave_sizes().empty()) plan.recheck = own.recheck;
  if (!plan.hosts.empty()) plan.fleet = std::ssize(plan.hosts);
  if (own.fleet != 0 && own.fleet != plan.fleet) {
    return Error{Errc::invalid_argument,
                 "--fleet is " + std::to_string(own.fleet) + ", but the list has " +
                     std::to_string(plan.fleet) +
                     " hosts: leave --fleet out, or change the list with --hosts"};
  }
  // --soak without a version is also wrong, but RolloutPlan::check() has a better message for that.
  if (own.soak.count() != 0 && !plan.is_standing() && plan.wave_sizes().empty()) {
    return Error{Errc::invalid_argument, "--soak lies between waves: it needs --waves or --canary"};
  }
  return plan;
}

Result<PlanChange::Committed> PlanChange::commit(const Rollout& rollout,
                                                 RolloutOrder::Kind kind) const {
  constexpr int kMostTries = 20;
  const bool starts = kind == RolloutOrder::Kind::start;
  const bool names_times = !named().windows.empty() || !named().blackouts.empty();
  for (int tries = 1;; ++tries) {
    Result<RolloutTerms> stored = rollout.terms();
    if (!stored && starts && stored.error().code == Errc::not_found) stored = RolloutTerms{};
    if (!stored) return stored.error();
    const Result<RolloutPlan> plan = plan_after(kind, *stored);
    if (!plan) return plan.error();
    const bool inherited = starts && inherits_from(*stored);
    const Result<void> done = rollout.order({.kind = kind,
                                             .plan = *plan,
                                             .force = names_hosts_,
                                             .if_revision = stored->revision,
                                             .inherited = inherited,
                                             .local_zone = names_times ? local_zone_name() : ""});
    if (done) return Committed{stored->plan, *plan, inherited};
    Error error = done.error();
    if (inherited && error.code == Errc::invalid_argument) {
      error.message +=
          " (settings are inherited from the stopped version; change them, or add --reset)";
    }
    if (error.code != Errc::mismatch || tries == kMostTries) return error;
  }
}

std::vector<std::string> lost_safeguards(const RolloutPlan& before, const RolloutPlan& after) {
  const auto safeguards = [](const RolloutPlan& plan) {
    std::vector<std::string> flags;
    for (const auto& [flag, is_set] :
         {std::pair("--canary", !plan.canaries.empty()), std::pair("--waves", !plan.waves.empty()),
          std::pair("--soak", plan.soak.count() != 0 && !plan.wave_sizes().empty()),
          std::pair("--recheck", plan.recheck),
          std::pair("--zone-limit", plan.zone_limit.has_value()),
          std::pair("--deadline", plan.deadline.count() != 0),
          std::pair("--hosts", !plan.hosts.empty()), std::pair("--window", !plan.windows.empty()),
          std::pair("--blackout", !plan.blackouts.empty())}) {
      if (is_set) flags.emplace_back(flag);
    }
    for (const RolloutPlan::KeepUp& term : plan.keep_up)
      flags.push_back("--keep-up " + term.service);
    return flags;
  };
  std::vector<std::string> lost = safeguards(before);
  for (const std::string& kept : safeguards(after)) std::erase(lost, kept);
  return lost;
}

}  // namespace conclave::rollout
