#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "conclave/rollout/plan.h"
#include "conclave/store/types.h"

namespace conclave::rollout {

// Limits the services that must keep instances up, because the first waiting host watches them all.
inline constexpr std::size_t kKeptServicesMax = 10;

// Finds the --keep-up flags that a plan lacks. Does no I/O.
class KeepUpAdvice {
 public:
  void add_registry_key(const KeyValue& kv);
  void add_other_plan(const RolloutPlan& plan);
  // Returns one line that ends with the command, or "" if the plan lacks nothing or has no room.
  std::string text(const std::string& name, const RolloutPlan& plan) const;

 private:
  struct Service {
    std::set<std::string> machines{};
    std::int64_t kept = 0;  // The highest minimum in the other plans.
  };
  std::map<std::string, Service> services_;
};

// A standing plan is started only once, so later plans have to speak for it. Returns a line like
// KeepUpAdvice::text() if the plan `other`, which is called `name`, undercuts a minimum of `plan`.
std::string advice_for_standing_plan(const std::string& name, RolloutPlan other,
                                     const RolloutPlan& plan);

}  // namespace conclave::rollout
