#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/rollout/rollout_state.h"
#include "conclave/rollout/stored/drains.h"
#include "conclave/rollout/stored/entries.h"
#include "conclave/store/store.h"

// Reads the services that must keep a minimum of instances up, to explain a shortage in the status.
// This is only for display. The minimum is enforced in capacity.h.
namespace conclave::rollout {

struct KeptServices {
  struct Service {
    RolloutPlan::KeepUp term;
    TxnResult keys;  // The keys of the service's instances, as read from the store.
  };
  std::vector<Service> readable{};
  // The machines that run an instance of any service. The caller fills this in from
  // read_machines(). It is nullopt if the user lacks permission to read all services.
  std::optional<std::set<std::string>> machines{std::in_place};
  std::vector<Holder> other_permits{};  // Other rollouts' permits, filled in by the caller.
};

// Reads the services in `terms`, omitting those that the user has no permission to read. Blocks.
Result<KeptServices> read_kept_services(Store& store,
                                        const std::vector<RolloutPlan::KeepUp>& terms);
// Returns the machines that run any service, or nullopt if read permission is missing. Blocks.
Result<std::optional<std::set<std::string>>> read_machines(Store& store);

std::vector<Drain> drains_of(const KeptServices::Service& service);

// Explains why the service has too few instances, naming those that receive no traffic.
RolloutShortage shortage_of(const KeptServices::Service& service);

// Searches the store's history for the ids of instances that the service has lost most recently.
// Instances that have returned under a new id are left out. The search ends after `wanted` ids, at
// a compaction, or at an error.
std::vector<std::string> find_lost_instances(Store& store, const std::string& service,
                                             std::int64_t wanted);
// Adds the vanished instances `ids` to the status, as causes of a service's shortage.
void add_lost_instances(RolloutState& state, const std::vector<std::string>& ids);
// Returns the suffix for the keep_up refusal's message, such as "; web/b is down, web/c is gone".
std::string causes_text(const RolloutShortage& shortage);

}  // namespace conclave::rollout
