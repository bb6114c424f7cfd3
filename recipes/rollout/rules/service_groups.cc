#include "conclave/rollout/rules/service_groups.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "conclave/base/text/display.h"
#include "conclave/registry/host_match.h"
#include "conclave/rollout/rules/groups.h"

namespace conclave::rollout {
namespace {

constexpr std::size_t kAmpleHosts = 50;

// A machine that holds a permit.
struct AbsentMachine {
  const Holder* permit;
  LocatedHost machine;

  bool runs(const Location& instance) const { return match(machine, instance) == Match::yes; }
  bool is_in(const ServiceGroup& service) const {
    const auto is_its = [this](const Location& instance) { return runs(instance); };
    return std::ranges::contains(permit->services, service.name) ||
           std::ranges::contains(service.drains, permit->id, &Drain::id) ||
           std::ranges::any_of(service.serving, is_its) ||
           std::ranges::any_of(service.idle, is_its);
  }
};

}  // namespace

// Machines behind different routers may have the same address. Only a fingerprint's first part
// survives a reboot, but clones share that part, so the address or the id must match too.
bool is_of_host(const LocatedHost& own, const std::string& host, const std::string& fingerprint,
                bool has_its_id) {
  if (!fingerprint.empty() && !own.fingerprint.empty()) {
    if (!own.fingerprint.starts_with(fingerprint.substr(0, fingerprint.find('/') + 1)))
      return false;
    if (fingerprint == own.fingerprint || has_its_id) return true;
  }
  return match(own, {.host = host}) == Match::yes;
}

bool ServiceGroup::is_ample() const {
  std::set<std::pair<std::string, std::string>> machines;
  for (const Location& instance : serving) {
    machines.emplace(instance.host, instance.origin.fingerprint);
  }
  return machines.size() >= kAmpleHosts;
}

// The keys are sorted, so an instance's override key comes directly after the instance's own key.
std::vector<ServiceGroup> service_groups(const std::vector<KeyValue>& kvs, const LocatedHost& own,
                                         std::vector<Drain>* own_drains) {
  std::map<std::string, ServiceGroup> all;
  std::set<std::string> served_here;
  std::set<std::string> registered_here;
  std::multimap<std::string, Drain> drained_here;  // by service
  std::string own_override_key;
  for (auto kv = kvs.begin(); kv != kvs.end(); ++kv) {
    const std::optional<registry::EntryName> name = registry::parse_key(kv->key);
    if (!name || registry::is_election_entry(*name, *kv)) continue;
    ServiceGroup& service = all[name->service];
    if (name->kind == registry::EntryName::Kind::override_) {
      for (Drain& drain : drains_in(*kv)) {
        drain.service = name->service;
        drain.has_instance =
            kv != kvs.begin() && (kv - 1)->key == registry::instance_key(name->service, name->id);
        if (kv->key == own_override_key || is_of_host(own, drain.host, drain.fingerprint)) {
          drained_here.emplace(name->service, std::move(drain));
        } else {
          service.drains.push_back(std::move(drain));
        }
      }
      continue;
    }
    const Result<Instance> instance = registry::decode_instance(*name, *kv);
    if (!instance) continue;
    const std::string override_key = registry::override_key(name->service, name->id);
    std::optional<InstanceOverride> decided;
    if (const auto next = kv + 1; next != kvs.end() && next->key == override_key) {
      if (auto read = registry::decode_override(*next)) decided = *std::move(read);
    }
    const bool serves = registry::gets_requests(*instance, decided);
    Location location = Location::of_instance(*name, *kv);
    if (match(own, location) != Match::yes) {
      (serves ? service.serving : service.idle).push_back(std::move(location));
      if (!serves) service.idle_ids.push_back(name->id);
    } else {
      own_override_key = override_key;
      registered_here.insert(name->service);
      if (serves) served_here.insert(name->service);
      if (instance->status != InstanceStatus::up) service.fails_here = true;
    }
  }
  for (const auto& [name, drain] : drained_here) {
    // If the host serves any service, a drain on a vanished instance may be stale, so ignore it.
    const bool counts =
        served_here.empty() || (registered_here.contains(name) && !served_here.contains(name));
    if (own_drains != nullptr && counts) own_drains->push_back(drain);
  }
  std::vector<ServiceGroup> services;
  for (auto& [name, service] : all) {
    service.name = name;
    service.fails_here &= !served_here.contains(name) && !service.serving.empty();
    if (service.fails_here || served_here.contains(name)) services.push_back(std::move(service));
  }
  return services;
}

std::optional<RolloutRefusal> service_obstacle(const std::vector<ServiceGroup>& services,
                                               const std::vector<Holder>& permits,
                                               const LocatedHost& own, const std::string& id,
                                               std::string* short_group) {
  std::vector<AbsentMachine> absent;
  absent.reserve(permits.size());
  for (const Holder& permit : permits) absent.push_back({&permit, host_guessed_from(permit)});
  const auto stays = [&absent](const Location& instance) {
    return std::ranges::none_of(absent, [&](const auto& one) { return one.runs(instance); });
  };
  for (const ServiceGroup& service : services) {
    if (service.fails_here || std::ranges::any_of(service.serving, stays)) continue;
    std::string text = "the service " + printable(service.name) + " cannot spare this host while ";
    for (const AbsentMachine& other : absent) {
      const Holder& permit = *other.permit;
      const std::string host = other.machine.hosts.empty() ? "" : other.machine.hosts.front();
      if (!other.is_in(service) || is_of_host(own, host, permit.fingerprint, permit.id == id))
        continue;
      text += permit.id + " holds a permit";
      if (permit.is_counted()) text += "; that host has failed, so repair or retire it";
      if (permit.is_counted() && short_group != nullptr) *short_group = group_id(service.name);
      return RolloutRefusal{RolloutReason::group_busy, std::move(text)};
    }
    for (const Drain& drain : service.drains) {
      if (drain.id == id) continue;
      text += drain.id + " is left drained by the rollout " + drain.rollout +
              "; bring that host back, or retire it if it is gone for good";
      if (short_group != nullptr) *short_group = group_id(service.name);
      return RolloutRefusal{RolloutReason::group_busy, std::move(text)};
    }
  }
  return std::nullopt;
}

}  // namespace conclave::rollout
