#include "conclave/rollout/plan_change.h"

namespace conclave::rollout {

RolloutPlan PlanChange::applied_to(RolloutPlan plan) const {
  for (const auto& edit : edits_) edit(plan);
  return plan;
}

// A `set` changes only the terms that are named. A `start` replaces them all but the windows and
// blackouts: those say when the fleet may be touched, whatever the version, and a line that does
// not name them must not let hosts begin at noon.
Result<RolloutPlan> PlanChange::plan_after(RolloutOrder::Kind kind,
                                           const RolloutPlan& stored) const {
  RolloutPlan plan =
      applied_to(kind == RolloutOrder::Kind::set
                     ? stored
                     : RolloutPlan{.windows = stored.windows, .blackouts = stored.blackouts});
  // Without a version, the plan's own check says more.
  const bool names_soak = applied_to({}).soak.count() != 0;
  if (names_soak && !plan.is_standing() && plan.wave_sizes().empty()) {
    return Error{Errc::invalid_argument, "--soak lies between waves: it needs --waves or --canary"};
  }
  return plan;
}

Result<void> PlanChange::commit(const Rollout& rollout, RolloutOrder::Kind kind) const {
  constexpr int kMostTries = 20;
  Result<void> done;
  for (int tries = 0; tries < kMostTries; ++tries) {
    Result<RolloutTerms> stored = rollout.terms();
    if (!stored && kind == RolloutOrder::Kind::start && stored.error().code == Errc::not_found) {
      stored = RolloutTerms{};
    }
    if (!stored) return stored.error();
    const Result<RolloutPlan> plan = plan_after(kind, stored->plan);
    if (!plan) return plan.error();
    done = rollout.order({.kind = kind, .plan = *plan, .if_revision = stored->revision});
    if (done || done.error().code != Errc::mismatch) break;
  }
  return done;
}

}  // namespace conclave::rollout
