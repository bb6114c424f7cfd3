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

constexpr std::size_t kAmpleMachines = 50;

// A machine other than the asking one, and its permit.
struct AbsentMachine {
  const Holder* permit;
  KnownMachine machine;

  bool runs(const Location& instance) const { return match(machine, instance) == Match::yes; }
  bool is_in(const ServiceGroup& service) const {
    const auto is_its = [this](const Location& instance) { return runs(instance); };
    return std::ranges::count(permit->services, service.name) > 0 ||
           std::ranges::count(service.drains, permit->id, &Drain::id) > 0 ||
           std::ranges::any_of(service.serving, is_its) ||
           std::ranges::any_of(service.idle, is_its);
  }
};

// Machines behind different routers may have the same address, so fingerprints decide if possible.
bool is_own_permit(const KnownMachine& holder, const KnownMachine& own) {
  if (!holder.fingerprint.empty() && !own.fingerprint.empty()) {
    return holder.fingerprint == own.fingerprint;
  }
  return !holder.hosts.empty() && match(own, {.host = holder.hosts.front()}) == Match::yes;
}

}  // namespace

bool ServiceGroup::is_ample() const {
  std::set<std::pair<std::string, std::string>> machines;
  for (const Location& instance : serving) {
    machines.emplace(instance.host, instance.origin.fingerprint);
  }
  return machines.size() >= kAmpleMachines;
}

// The keys are sorted, so an instance's override key comes directly after the instance's own key.
std::vector<ServiceGroup> service_groups(const std::vector<KeyValue>& kvs,
                                         const KnownMachine& own) {
  std::map<std::string, ServiceGroup> all;
  std::set<std::string> served_here;
  for (auto kv = kvs.begin(); kv != kvs.end(); ++kv) {
    const std::optional<registry::EntryName> name = registry::parse_key(kv->key);
    if (!name || registry::is_election_entry(*name, *kv)) continue;
    ServiceGroup& service = all[name->service];
    if (name->kind == registry::EntryName::Kind::override_) {
      for (Drain& drain : drains_in(*kv)) service.drains.push_back(std::move(drain));
      continue;
    }
    const Result<Instance> instance = registry::decode_instance(*name, *kv);
    if (!instance) continue;
    std::optional<InstanceOverride> decided;
    if (const auto next = kv + 1;
        next != kvs.end() && next->key == registry::override_key(name->service, name->id)) {
      if (auto read = registry::decode_override(*next)) decided = *std::move(read);
    }
    const bool serves = registry::gets_requests(*instance, decided);
    Location location = Location::of_instance(*name, *kv);
    if (match(own, location) != Match::yes) {
      (serves ? service.serving : service.idle).push_back(std::move(location));
    } else if (serves) {
      served_here.insert(name->service);
    }
  }
  std::vector<ServiceGroup> services;
  for (const std::string& name : served_here) {
    services.push_back(std::move(all[name]));
    services.back().name = name;
  }
  return services;
}

std::optional<RolloutRefusal> service_obstacle(const std::vector<ServiceGroup>& services,
                                               const std::vector<Holder>& permits,
                                               const KnownMachine& own) {
  std::vector<AbsentMachine> absent;
  for (const Holder& permit : permits) {
    KnownMachine machine = machine_guessed_from(permit);
    if (!is_own_permit(machine, own)) absent.push_back({&permit, std::move(machine)});
  }
  const auto stays = [&absent](const Location& instance) {
    return std::ranges::none_of(absent, [&](const auto& one) { return one.runs(instance); });
  };
  for (const ServiceGroup& service : services) {
    if (std::ranges::any_of(service.serving, stays)) continue;
    const auto other =
        std::ranges::find_if(absent, [&](const auto& one) { return one.is_in(service); });
    if (other == absent.end()) continue;
    const Holder& permit = *other->permit;
    return RolloutRefusal{
        RolloutReason::group_busy,
        "the service " + printable(service.name) + " cannot spare this host while " + permit.id +
            " holds a permit" +
            (permit.is_counted() ? "; that host has failed, so repair or release it" : "")};
  }
  return std::nullopt;
}

}  // namespace conclave::rollout
