#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/rollout/rollout_state.h"
#include "conclave/store/store.h"

// What a rollout's status reads of the registry, and how it explains a shortage of instances. No
// admission uses this; capacity.h has the rule itself.
namespace conclave::rollout {

struct KeptServices {
  struct Service {
    RolloutPlan::KeepUp term;
    TxnResult keys;  // the answer to Capacity::request()
  };
  std::vector<Service> readable{};
  // The machines that have an instance of any service, if read_machines() was called. nullopt: the
  // user may not read all services.
  std::optional<std::set<std::string>> machines{std::in_place};
};

// The functions that take a store block, and have the errors of a read. They leave out what the
// user may not read.
Result<KeptServices> read_kept_services(Store& store,
                                        const std::vector<RolloutPlan::KeepUp>& terms);
Result<std::optional<std::set<std::string>>> read_machines(Store& store);

// The shortage of this service, with the instances that are registered but get no requests. Pure.
RolloutShortage shortage_of(const KeptServices::Service& service);

// The instances that the service has lost most recently, by the store's history, without those that
// have returned under a new id. The search ends when it has found `wanted` of them, at a
// compaction, or at an error.
std::vector<std::string> find_lost_instances(Store& store, const std::string& service,
                                             std::int64_t wanted);
// Adds those instances to the causes of the state's shortage, and to the text of its obstacle.
void add_lost_instances(RolloutState& state, const std::vector<std::string>& ids);
// "; web/b is down, web/c is gone": what follows the text of the obstacle.
std::string causes_text(const RolloutShortage& shortage);

}  // namespace conclave::rollout
