#pragma once

#include <optional>
#include <string>
#include <vector>

#include "conclave/rollout/location/location.h"
#include "conclave/rollout/stored/drains.h"
#include "conclave/rollout/stored/entries.h"

// Keeps a host from draining the last instance of a service while another machine of that service
// is away: it holds a permit, or a rollout has left it drained. Does no I/O.
//
// A host that is away is never blocked by this rule, so hosts cannot deadlock. groups.h also
// protects the last instance if the others are down. RolloutPlan::keep_up is stricter.
namespace conclave::rollout {

// A service whose instance on the requesting host either gets requests, or fails its health check
// while other hosts serve.
struct ServiceGroup {
  std::string name{};
  std::vector<Location> serving{};  // The instances on other machines that get requests.
  std::vector<Location> idle{};     // The remaining instances on other machines.
  std::vector<std::string> idle_ids{};
  bool fails_here = false;  // The machine gets no requests, so the service can spare it.
  // The drains of other machines. They remain while a rebooting machine's instances are absent.
  std::vector<Drain> drains{};

  // True if at least 50 other machines serve. The service can then surely spare this machine, so
  // the caller may stop reading its instances. This keeps admissions cheap in a large fleet.
  bool is_ample() const;
};

// Returns a service's id as a group. Group::id() returns the ids of the other groups.
inline std::string group_id(const std::string& service) {
  return "service " + service;
}
// Like group_id(), for a service that lacks healthy instances but has no drained host.
inline std::string repair_id(const std::string& service) {
  return "repair " + service;
}

// Whether a permit or drain with this `host` and `fingerprint` belongs to the host `own`.
bool is_of_host(const LocatedHost& own, const std::string& host, const std::string& fingerprint,
                bool has_its_id = false);

// Returns the services that would lose an instance if `own` were drained, or that fail on it. `kvs`
// are the registry's sorted keys. Election leaders' entries are ignored, because they move.
// `own_drains` receives the host's drains in services for which it gets no requests.
std::vector<ServiceGroup> service_groups(const std::vector<KeyValue>& kvs, const LocatedHost& own,
                                         std::vector<Drain>* own_drains = nullptr);

// Returns why the host `own`, with the id `id`, must wait, or nullopt. `permits` covers all
// rollouts. If a failed host is the cause, `short_group` receives the service's group_id().
std::optional<RolloutRefusal> service_obstacle(const std::vector<ServiceGroup>& services,
                                               const std::vector<Holder>& permits,
                                               const LocatedHost& own, const std::string& id,
                                               std::string* short_group = nullptr);

}  // namespace conclave::rollout
