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
  // Returns advice that ends with a command, or "" if the plan lacks nothing or its list is full.
  std::string text(const std::string& name, const RolloutPlan& plan) const;

 private:
  struct Service {
    std::set<std::string> machines{};
    std::int64_t kept = 0;  // The highest minimum in the other plans.
  };
  std::map<std::string, Service> services_;
};

// A standing plan is started only once, so its advice is given when later plans start. Returns a
// line like KeepUpAdvice::text() if plan `other`, called `name`, has a lower minimum than `plan`.
std::string advice_for_standing_plan(const std::string& name, RolloutPlan other,
                                     const RolloutPlan& plan);

}  // namespace conclave::rollout
