#pragma once

#include <optional>
#include <string>
#include <vector>

#include "conclave/rollout/location/location.h"
#include "conclave/rollout/stored/drains.h"
#include "conclave/rollout/stored/entries.h"

// Keeps a host from draining the last instance of a service while another machine of that service
// holds a permit. Does no I/O.
//
// The host waits only for a permit, and a host with a permit never waits for this rule. So hosts
// cannot wait for each other. If the other instances are merely down, waiting would not help, and
// the host goes ahead. RolloutPlan::keep_up is the stricter rule.
namespace conclave::rollout {

// A service that has an instance which gets requests on the machine that is asking for a permit.
struct ServiceGroup {
  std::string name{};
  std::vector<Location> serving{};  // The instances on other machines that get requests.
  std::vector<Location> idle{};     // The remaining instances on other machines.
  // The drains in the service. They remain while a rebooting machine's instances are absent.
  std::vector<Drain> drains{};

  // True if at least 50 other machines serve. The service can then surely spare this machine, so
  // the caller may stop reading its instances. That keeps an admission cheap in a large fleet.
  bool is_ample() const;
};

// Returns the services that would lose an instance if `own` were drained. `kvs` are keys of the
// registry, sorted. The entry of an election's leader is left out, because it moves.
std::vector<ServiceGroup> service_groups(const std::vector<KeyValue>& kvs, const KnownMachine& own);

// Returns why `own` must wait, or nullopt. `permits` are those of all rollouts.
std::optional<RolloutRefusal> service_obstacle(const std::vector<ServiceGroup>& services,
                                               const std::vector<Holder>& permits,
                                               const KnownMachine& own);

}  // namespace conclave::rollout
