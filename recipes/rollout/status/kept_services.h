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

// Explains why the service has too few instances, naming those that are lost or receive no traffic.
RolloutShortage shortage_of(const KeptServices::Service& service, std::uint64_t cluster_id);
// Returns the suffix for the keep_up refusal's message, such as "; web/b is down, web/c is gone".
std::string causes_text(const RolloutShortage& shortage);

}  // namespace conclave::rollout
