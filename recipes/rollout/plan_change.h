#pragma once

#include <functional>
#include <type_traits>
#include <utility>
#include <vector>

#include "conclave/rollout/rollout.h"

namespace conclave::rollout {

// The terms that an operator names in `rollout start` or `rollout set`.
class PlanChange {
 public:
  template <class T>
  void set(T RolloutPlan::*term, std::type_identity_t<T> value) {
    edits_.emplace_back(
        [term, value = std::move(value)](RolloutPlan& plan) { plan.*term = value; });
  }
  bool empty() const { return edits_.empty(); }

  // The plan after a `start` or `set` with these terms. Errors: invalid_argument.
  Result<RolloutPlan> plan_after(RolloutOrder::Kind kind, const RolloutPlan& stored) const;
  // Stores that plan, and makes it anew if another operator changes the stored one meanwhile.
  // Blocks. Errors: those of Rollout::order().
  Result<void> commit(const Rollout& rollout, RolloutOrder::Kind kind) const;

 private:
  RolloutPlan applied_to(RolloutPlan plan) const;

  std::vector<std::function<void(RolloutPlan&)>> edits_;
};

}  // namespace conclave::rollout
