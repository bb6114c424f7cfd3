#include "conclave/rollout/rules/capacity.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "conclave/base/bytes.h"
#include "conclave/base/text/format.h"
#include "conclave/registry/entries.h"
#include "conclave/registry/host_match.h"
#include "conclave/rollout/rules/groups.h"
#include "conclave/rollout/rules/service_groups.h"

namespace conclave::rollout {
namespace {

// By default, etcd allows at most 128 compares in a transaction.
constexpr std::size_t kInstanceComparesMax = 112;

// Returns the canonical form of `drain_host`, or "" if it is not a valid host.
std::string host_named(const std::string& drain_host) {
  return registry::checked_host(drain_host).value_or("");
}

}  // namespace

void Aliases::add(LocatedHost machine) {
  if (machine.hosts.empty()) return;
  for (const std::string& host : machine.hosts) indices_.emplace(host, machines_.size());
  if (!machine.fingerprint.empty()) {
    indices_.emplace(network_in(machine.fingerprint), machines_.size());
    if (machine.may_have_rebooted)
      indices_.emplace(installation_in(machine.fingerprint), machines_.size());
  }
  for (const std::string& name : machine.shared_names) {
    if (name.starts_with('/')) indices_.emplace(name, machines_.size());  // a container
  }
  if (machine.hosts.size() > 1) with_aliases_.insert(machine.hosts.begin(), machine.hosts.end());
  machines_.push_back(std::move(machine));
}

std::optional<std::size_t> Aliases::find(const Location& instance) const {
  const std::string& fingerprint = instance.origin.fingerprint;
  for (const std::string& key :
       {network_in(fingerprint), instance.host, installation_in(fingerprint)}) {
    for (auto [each, end] = indices_.equal_range(key); each != end; ++each) {
      if (match(machines_[each->second], instance) == Match::yes) return each->second;
    }
  }
  return std::nullopt;
}

std::string Aliases::host_of(const Location& instance) const {
  if (const auto index = find(instance)) return machines_[*index].hosts.front();
  // The instance is on an unknown machine that has the same address as a known machine.
  if (indices_.contains(instance.host)) return instance.host + " " + instance.origin.fingerprint;
  return instance.host;
}

void Capacity::request(const std::vector<RolloutPlan::KeepUp>& terms, Txn& txn) {
  for (const RolloutPlan::KeepUp& term : terms) {
    const std::string prefix = registry::service_prefix(term.service);
    txn.success.emplace_back(Get{.key = prefix, .range_end = prefix_end(prefix)});
  }
}

Capacity::Capacity(const std::vector<RolloutPlan::KeepUp>& terms,
                   const std::vector<Holder>& holders, const TxnResult& response, Aliases aliases,
                   const std::vector<Holder>& others) {
  for (const Holder& holder : holders) aliases.add(LocatedHost::of_permit(holder));
  for (const RolloutPlan::KeepUp& term : terms) services_.push_back({term});
  for (const OpResult& result : response.results) {
    if (const auto* got = std::get_if<GetResult>(&result)) take(got->kvs, aliases, others);
  }
  for (const Holder& holder : holders) {
    const std::string name = host_named(holder.drain_host);
    if (name.empty()) unknown_holder_ = holder.id;
    for (Service& service : services_) {
      const auto found = service.machines.find(name);
      if (found == service.machines.end()) continue;
      service.staying -= found->second.staying();
      found->second.has_permit = true;
    }
  }
  for (Service& service : services_) {
    for (const auto& [name, machine] : service.machines) {
      if (machine.has_other_permit) service.leaving += machine.staying();
    }
  }
}

// The keys are sorted, so an instance's override key comes directly after the instance's own key.
void Capacity::take(const std::vector<KeyValue>& kvs, const Aliases& aliases,
                    const std::vector<Holder>& others) {
  Aliases leaving;
  for (const Holder& permit : others) {
    LocatedHost machine = host_guessed_from(permit);
    if (machine.hosts.empty()) machine.hosts = {permit.id};
    leaving.add(std::move(machine));
  }
  for (auto kv = kvs.begin(); kv != kvs.end(); ++kv) {
    const std::optional<registry::EntryName> name = registry::parse_key(kv->key);
    if (!name) continue;
    if (name->kind == registry::EntryName::Kind::override_) {
      known_hosts_.insert(registry::host_mark_of(*kv).host);
      continue;
    }
    const auto service = std::ranges::find_if(
        services_, [&name](const Service& one) { return one.term.service == name->service; });
    const Result<Instance> instance = registry::decode_instance(*name, *kv);
    if (service == services_.end() || !instance) continue;
    const Location location = Location::of_instance(*name, *kv);
    const std::string machine = aliases.host_of(location);
    known_hosts_.insert(machine);
    UpInstance up{name->id, kv->mod_revision};
    std::optional<InstanceOverride> decided;
    if (const auto next = kv + 1;
        next != kvs.end() && next->key == registry::override_key(name->service, name->id)) {
      up.override_revision = next->mod_revision;
      if (auto read = registry::decode_override(*next)) decided = *std::move(read);
    }
    if (!registry::gets_requests(*instance, decided)) continue;
    service->machines[machine].instances.push_back(std::move(up));
    ++service->up;
    ++service->staying;
    if (const auto index = leaving.find(location)) {
      service->machines[machine].has_other_permit = true;
      const Holder& permit = others[*index];
      counted_permits_.insert(Keys::of(Keys(permit.rollout).holders, permit.id));
      if (permit.is_counted())
        service->stuck = "; repair or release " + permit.id + " in the rollout " + permit.rollout;
    }
  }
}

std::vector<std::int64_t> Capacity::instances_up() const {
  std::vector<std::int64_t> counts(services_.size());
  std::ranges::transform(services_, counts.begin(), &Service::up);
  return counts;
}

std::optional<RolloutRefusal> Capacity::obstacle(const Service& service,
                                                 const Machine& machine) const {
  const std::string rule =
      formatted("keep-up {}={}: ", service.term.service, service.term.instances);
  if (!unknown_holder_.empty()) {
    return RolloutRefusal{RolloutReason::keep_up,
                          rule + unknown_holder_ + " is at work, and has named no --drain-host"};
  }
  const std::int64_t left =
      service.staying - machine.staying() - (machine.has_other_permit ? 0 : service.leaving);
  if (left >= service.term.instances) return std::nullopt;
  return RolloutRefusal{RolloutReason::keep_up,
                        formatted("{}only {}{} would stay up{}", rule, left,
                                  left == 1 ? " instance" : " instances", service.stuck)};
}

std::optional<RolloutRefusal> Capacity::obstacle(const std::string& drain_host,
                                                 std::string* short_group) const {
  const std::string name = host_named(drain_host);
  for (const Service& service : services_) {
    const auto own = service.machines.find(name);
    if (own == service.machines.end()) continue;
    if (auto found = obstacle(service, own->second)) {
      if (short_group != nullptr) *short_group = group_id(service.term.service);
      return found;
    }
  }
  return std::nullopt;
}

std::optional<RolloutRefusal> Capacity::obstacle_for_all() const {
  for (const Service& service : services_) {
    const Machine* smallest = nullptr;
    for (const auto& [name, machine] : service.machines) {
      if (machine.has_permit || machine.has_other_permit) continue;
      if (smallest == nullptr || machine.staying() < smallest->staying()) smallest = &machine;
    }
    if (smallest == nullptr) continue;
    if (auto found = obstacle(service, *smallest)) return found;
  }
  return std::nullopt;
}

bool Capacity::knows(const std::string& drain_host) const {
  return known_hosts_.contains(host_named(drain_host));
}

std::map<std::string, std::vector<std::string>> Capacity::instances_on(
    const std::string& drain_host) const {
  std::map<std::string, std::vector<std::string>> prefixes;
  const std::string name = host_named(drain_host);
  for (const Service& service : services_) {
    const auto own = service.machines.find(name);
    if (own == service.machines.end()) continue;
    for (const UpInstance& up : own->second.instances) {
      prefixes[service.term.service].push_back(
          registry::instance_prefix(service.term.service, up.id));
    }
  }
  return prefixes;
}

// Compares each instance separately. One range compare over the service would miss a deleted
// instance. It would also fail at every change, and a large fleet changes all the time.
void Capacity::guard(const std::string& drain_host, std::vector<Compare>& compares) const {
  const std::string own = host_named(drain_host);
  for (const auto& [term, machines, all_up, staying, leaving, stuck] : services_) {
    std::int64_t needed = machines.contains(own) ? term.instances : 0;
    const bool counts_others = needed > 0 && !machines.at(own).has_other_permit;
    for (const auto& [name, machine] : machines) {
      if (name == own || machine.has_permit || (counts_others && machine.has_other_permit))
        continue;
      for (const UpInstance& up : machine.instances) {
        if (needed-- <= 0 || compares.size() >= kInstanceComparesMax) break;
        compares.push_back(modified_at(registry::instance_key(term.service, up.id), up.revision));
        compares.push_back(
            modified_at(registry::override_key(term.service, up.id), up.override_revision));
      }
    }
  }
}

std::optional<Capacity> CapacityReader::take(const Snapshot& snapshot, const TxnResult& response,
                                             const RolloutRequest& request,
                                             const std::vector<Holder>& others) {
  if (!snapshot.plan || requested_.empty() || requested_ != snapshot.plan->terms.keep_up) {
    return std::nullopt;
  }
  Aliases aliases;
  aliases.add(LocatedHost::of(request.drain_host, request.drain_aliases, request.fingerprint,
                              request.drain_names));
  Capacity capacity(requested_, snapshot.holders, response, std::move(aliases), others);
  known_ = requested_;
  own_instances_.clear();
  cost_.clear();
  for (const auto& [service, prefixes] : capacity.instances_on(request.drain_host)) {
    own_instances_.insert(prefixes.begin(), prefixes.end());
    cost_ += service + "=" + std::to_string(prefixes.size()) + "\n";
  }
  revision_ = response.revision;
  return capacity;
}

bool CapacityReader::needs(const std::vector<RolloutPlan::KeepUp>& services, bool is_next,
                           bool is_stale) {
  const bool is_needed = is_next || known_ != services;
  if (is_needed) wanted_ = services;
  if (!is_needed && !is_stale) wanted_.clear();
  return is_needed && !services.empty();
}

}  // namespace conclave::rollout
