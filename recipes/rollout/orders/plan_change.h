#pragma once

#include <functional>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "conclave/rollout/rollout.h"

namespace conclave::rollout {

// The reason in a retired host's result begins with this word. A new version must not inherit such
// a host as its canary.
inline constexpr std::string_view kRetiredReason = "retired";

// The settings that an operator has given on the command line of `rollout start` or `rollout set`.
class PlanChange {
 public:
  template <class T>
  void set(T RolloutPlan::*term, std::type_identity_t<T> value) {
    if constexpr (std::is_same_v<T, decltype(RolloutPlan::hosts)>) names_hosts_ = true;
    edits_.emplace_back(
        [term, value = std::move(value)](RolloutPlan& plan) { plan.*term = value; });
  }
  bool empty() const { return edits_.empty(); }

  // Stops `rollout start` from copying safety settings from the stored plan.
  void reset() { resets_ = true; }

  // Returns a plan with the settings passed to set(), and with the defaults for all others.
  RolloutPlan named() const { return applied_to({}); }

  // Stores the plan that results from a `start` or `set`, and retries if another operator changes
  // the plan meanwhile. Blocks. Errors: invalid_argument, and those of `check` and of order().
  using Check = std::function<Result<void>(const RolloutState& before, const RolloutPlan& after)>;
  Result<RolloutPlan> commit(const Rollout& rollout, RolloutOrder::Kind kind,
                             const Check& check = {}) const;

 private:
  Result<RolloutPlan> plan_after(RolloutOrder::Kind kind, const RolloutState& stored) const;
  RolloutPlan applied_to(RolloutPlan plan) const;

  std::vector<std::function<void(RolloutPlan&)>> edits_;
  bool resets_ = false;
  bool names_hosts_ = false;  // The operator has given a host list, even an empty one.
};

}  // namespace conclave::rollout
