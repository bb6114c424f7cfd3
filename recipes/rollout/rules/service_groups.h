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
// A machine that is away has no instance to lose, so hosts cannot wait for each other. groups.h
// also protects the last instance if the others are down. RolloutPlan::keep_up is stricter.
namespace conclave::rollout {

// A service that has an instance which gets requests on the machine that is asking for a permit,
// or which fails its check there while other machines serve.
struct ServiceGroup {
  std::string name{};
  std::vector<Location> serving{};  // The instances on other machines that get requests.
  std::vector<Location> idle{};     // The remaining instances on other machines.
  std::vector<std::string> idle_ids{};
  bool fails_here = false;  // The machine gets no requests, so the service can spare it.
  // The drains of other machines. They remain while a rebooting machine's instances are absent.
  std::vector<Drain> drains{};

  // True if at least 50 other machines serve. The service can then surely spare this machine, so
  // the caller may stop reading its instances. That keeps an admission cheap in a large fleet.
  bool is_ample() const;
};

// Names a service as Group::id() names the other groups.
inline std::string group_id(const std::string& service) {
  return "service " + service;
}
// The same for a service that only lacks healthy instances.
inline std::string repair_id(const std::string& service) {
  return "repair " + service;
}

// Whether a permit or a drain that names this host and fingerprint is of `own`.
bool is_of_host(const LocatedHost& own, const std::string& host, const std::string& fingerprint,
                bool has_its_id = false);

// Returns the services that would lose an instance if `own` were drained, or that fail on it.
// `kvs` are the registry's keys, sorted. The entry of an election's leader is left out, because it
// moves.
// `own_drains` gets the machine's drains in the other services, in which it gets no requests.
std::vector<ServiceGroup> service_groups(const std::vector<KeyValue>& kvs, const LocatedHost& own,
                                         std::vector<Drain>* own_drains = nullptr);

// Returns why `own`, whose host is `id`, must wait, or nullopt. `permits` are of all rollouts.
// If the service lacks a host that has failed, `short_group` gets its group_id().
std::optional<RolloutRefusal> service_obstacle(const std::vector<ServiceGroup>& services,
                                               const std::vector<Holder>& permits,
                                               const LocatedHost& own, const std::string& id,
                                               std::string* short_group = nullptr);

}  // namespace conclave::rollout
