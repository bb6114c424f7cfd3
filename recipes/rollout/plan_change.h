#pragma once

#include <functional>
#include <string>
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
    if constexpr (std::is_same_v<T, decltype(RolloutPlan::hosts)>) names_hosts_ = true;
    edits_.emplace_back(
        [term, value = std::move(value)](RolloutPlan& plan) { plan.*term = value; });
  }
  bool empty() const { return edits_.empty(); }

  // Makes `start` forget the terms of a version that failures have stopped.
  void reset() { resets_ = true; }

  // Whether a `start` with these terms keeps the safeguards of `stored` that they do not name.
  bool inherits_from(const RolloutTerms& stored) const;
  // The plan after a `start` or `set` with these terms. Errors: invalid_argument.
  Result<RolloutPlan> plan_after(RolloutOrder::Kind kind, const RolloutTerms& stored) const;
  // The named terms alone; all others have their defaults.
  RolloutPlan named() const { return applied_to({}); }

  struct Committed {
    RolloutPlan before{};  // empty if there was none
    RolloutPlan after{};
    bool inherited = false;
  };
  // Stores that plan, and makes it anew if another operator changes the stored one meanwhile.
  // Blocks. Errors: those of Rollout::order().
  Result<Committed> commit(const Rollout& rollout, RolloutOrder::Kind kind) const;

 private:
  RolloutPlan applied_to(RolloutPlan plan) const;

  std::vector<std::function<void(RolloutPlan&)>> edits_;
  bool resets_ = false;
  bool names_hosts_ = false;  // also if the list is empty
};

// The flags of the safeguards that `before` has and `after` lacks, such as "--soak".
std::vector<std::string> lost_safeguards(const RolloutPlan& before, const RolloutPlan& after);

}  // namespace conclave::rollout
