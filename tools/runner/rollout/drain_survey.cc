#include "conclave/runner/rollout/drain_survey.h"

#include <algorithm>
#include <cstddef>
#include <optional>
#include <string_view>
#include <utility>

#include "conclave/failover/stored/entries.h"
#include "conclave/registry/host_match.h"
#include "conclave/runner/rollout/election_group.h"
#include "conclave/session/key_part.h"

namespace conclave::runner {
namespace {

constexpr std::string_view kReplicaSuffix = "-replica";

DrainTarget target_of(const std::string& service, const std::string& id) {
  return {.key = registry::override_key(service, id), .instance = {.service = service, .id = id}};
}

// Returns SERVICE for an instance of SERVICE-replica, and otherwise "". See leader_key_for().
std::string elected_service_of(const registry::EntryName& instance) {
  const std::string& service = instance.service;
  if (!service.ends_with(kReplicaSuffix)) return "";
  return service.substr(0, service.size() - kReplicaSuffix.size());
}

std::ptrdiff_t count_in_service(const auto& keys, const std::string& service) {
  const std::string prefix = registry::service_prefix(service);
  return std::ranges::count_if(keys, [&](const auto& key) { return key.starts_with(prefix); });
}

}  // namespace

bool may_stand_by(const Instance& instance) {
  const auto standby = instance.metadata.find("standby");
  return standby != instance.metadata.end() && standby->second == "true";
}

bool DrainScope::covers(const std::string& service) const {
  const auto names_it = [&](const std::string& name) {
    return service == name || service == name + std::string(kReplicaSuffix);
  };
  return !is_off && (services.empty() || std::ranges::any_of(services, names_it));
}

DrainSurvey::DrainSurvey(rollout::Drain drain, rollout::LocatedHost machine, Wanted wanted,
                         DrainScope scope, std::vector<std::string> awaited)
    : drain_(std::move(drain)),
      machine_(std::move(machine)),
      wanted_(wanted),
      scope_(std::move(scope)),
      awaited_(std::move(awaited)) {
  for (const std::string& key : awaited_) {
    const std::optional<registry::EntryName> name = registry::parse_key(key);
    if (name && wanted_ == Wanted::all_drains)
      add({.key = key, .instance = *name, .is_undrained = true});
  }
}

std::string DrainTarget::text() const {
  return election.empty() ? instance.service + "/" + instance.id : "the candidate of " + election;
}

bool DrainSurvey::is_own_instance(const registry::EntryName& name, const KeyValue& kv) const {
  return !registry::is_election_entry(name, kv) &&
         match(machine_, rollout::Location::of_instance(name, kv)) == rollout::Match::yes;
}

bool DrainSurvey::is_own_leader(const registry::EntryName& name, const KeyValue& kv) const {
  return registry::is_election_entry(name, kv) &&
         match(machine_, rollout::Location::of_instance(name, kv)) == rollout::Match::yes;
}

void DrainSurvey::add_containers(const std::vector<std::string>& names) {
  for (const std::string& name : names) {
    if (!std::ranges::contains(machine_.shared_names, name)) machine_.shared_names.push_back(name);
  }
}

void DrainSurvey::take(const KeyValue& kv) {
  if (kv.key.starts_with(roots::kElections)) return take_of_election(kv);
  const std::optional<registry::EntryName> name = registry::parse_key(kv.key);
  if (!name) return;
  names_.insert(name->service);
  hosts_.insert({rollout::Location::of_instance(*name, kv).host, registry::host_mark_of(kv).host});
  if (scope_.spares_last) note_substitute(*name, kv);
  // Entries that an election's candidate has registered have no announcer.
  if (scope_.covers(name->service) && registry::announcer_of(kv) == registry::Announcer{}) {
    if (is_own_leader(*name, kv)) elected_services_.insert(name->service);
    const std::string service = elected_service_of(*name);
    if (!service.empty() &&
        (is_own_instance(*name, kv) || registry::host_mark_of(kv).host == drain_.host)) {
      elected_services_.insert(service);
    }
  }
  if (name->kind == registry::EntryName::Kind::override_) {
    take_drains(target_of(name->service, name->id), kv);
  } else if (wanted_ == Wanted::in_service) {
    take_instance(*name, kv);
  } else if (wanted_ == Wanted::all_drains && is_own_instance(*name, kv)) {
    DrainTarget target = target_of(name->service, name->id);
    target.is_undrained = true;
    add(std::move(target));
  }
}

// Relies on the key order: an instance's override is read after the instance.
void DrainSurvey::note_substitute(const registry::EntryName& name, const KeyValue& kv) {
  const std::string key = registry::override_key(name.service, name.id);
  if (name.kind == registry::EntryName::Kind::override_) {
    const Result<InstanceOverride> decided = registry::decode_override(kv);
    if (decided && !registry::gets_requests({}, *decided)) substitutes_.erase(key);
    return;
  }
  const Result<Instance> instance = registry::decode_instance(name, kv);
  if (!instance || is_own_instance(name, kv)) return;
  if (registry::gets_requests(*instance, {}) || may_stand_by(*instance)) substitutes_.insert(key);
}

// Whether the target stays in service. A service already drained on this host is not spared.
bool DrainSurvey::spares(const DrainTarget& target) const {
  const std::string& service = target.instance.service;
  if (!target.election.empty() || own_drains_.contains(target.key)) return false;
  if (!scope_.covers(service)) return true;
  const auto is_of_service = [&](const auto& one) {
    return one.second.instance.service == service;
  };
  return scope_.spares_last && count_in_service(substitutes_, service) == 0 &&
         std::ranges::none_of(own_drains_, is_of_service) &&
         !std::ranges::contains(other_drains_, service, &OtherDrain::service);
}

// Instances that a failed run waited for stay in the list until as many instances of their service
// are up again. Otherwise a second bad version would pass on a host that the first had broken.
std::vector<std::string> DrainSurvey::instances_to_await() const {
  std::vector<std::string> up;
  for (const DrainTarget& target : targets_) {
    if (!target.is_late) up.push_back(target.key);
  }
  std::vector<std::string> keys = awaited_;
  std::erase_if(keys, [&](const std::string& key) {
    const std::string service = registry::parse_key(key).value_or(registry::EntryName{}).service;
    return count_in_service(up, service) >= count_in_service(awaited_, service);
  });
  const std::vector<std::string> missed = keys;
  for (const DrainTarget& target : targets_) {
    if (target.is_spared && !target.is_late &&
        count_in_service(missed, target.instance.service) == 0) {
      keys.push_back(target.key);
    }
  }
  return keys;
}

void DrainSurvey::take_instance(const registry::EntryName& name, const KeyValue& kv) {
  if (is_own_instance(name, kv)) {
    DrainTarget target = target_of(name.service, name.id);
    const Result<Instance> instance = registry::decode_instance(name, kv);
    const bool is_up = instance && instance->status == InstanceStatus::up;
    if (!is_late_ && !is_up) idle_keys_.insert(target.key);
    add(std::move(target));
  }
  if (!is_own_leader(name, kv)) return;
  if (scope_.covers(name.service) && !std::ranges::contains(led_services_, name.service)) {
    led_services_.push_back(name.service);
  }
  // Drain the leader's future replica entry now, so that it gets no requests after the hand-over.
  add(target_of(name.service + std::string(kReplicaSuffix),
                registry::decode_instance(name, kv).value().address));
}

// Includes candidates that are not running, because they may start during the upgrade.
void DrainSurvey::take_of_election(const KeyValue& kv) {
  const std::string_view rest = std::string_view(kv.key).substr(roots::kElections.size());
  const std::string name = session::decode_part(rest.substr(0, rest.find('/')));
  const election::Keys keys(name);
  if (kv.key.starts_with(keys.drains)) return take_drains({.key = kv.key, .election = name}, kv);
  if (wanted_ != Wanted::in_service) return;
  if (!kv.key.starts_with(keys.entries) && !kv.key.starts_with(keys.records)) return;
  const std::optional<election::Entry> entry = election::Entry::decode(kv.value);
  if (!entry) return;
  names_.insert(name);
  // The election's service may have another name. A follower's id there is its VALUE.
  const auto is_its_entry = [&](const DrainTarget& one) {
    return one.instance.id == entry->process.label && !elected_service_of(one.instance).empty() &&
           scope_.covers(one.instance.service);
  };
  if (!scope_.covers(name) && std::ranges::none_of(targets_, is_its_entry)) return;
  DrainTarget target{.key = keys.drain(*entry), .election = name};
  target.is_optional = kv.key.starts_with(keys.records);
  rollout::Location location = location_of(*entry, /*is_shared=*/false);
  // An alias may be a virtual address, which all candidates have as their VALUE.
  if (location.host != drain_.host && entry->process.host != machine_.host_name) location.host = "";
  const rollout::Match found = match(machine_, location);
  if (found == rollout::Match::yes) {
    elections_by_address_.insert(name);
    add(std::move(target));
  } else if (found == rollout::Match::namesake) {
    namesakes_.push_back(std::move(target));
    if (is_late_) add_namesakes();
  }
}

void DrainSurvey::add_namesakes() {
  for (DrainTarget& target : std::exchange(namesakes_, {})) {
    if (!elections_by_address_.contains(target.election)) add(std::move(target));
  }
}

// Marks the instances that need not be up after the upgrade. These include an instance that is not
// up now, such as a standby, unless an earlier process drained the instance while it was up.
//
// If the upgrade has begun, an instance without a drain is new, and need not be up. Otherwise it
// must be up afterwards, unless it replaces a drained instance that is down.
void DrainSurvey::mark_newcomers(bool has_begun) {
  std::map<std::string, int> vacancies;  // by service
  std::set<std::string> services_with_loss;
  for (const auto& [key, drained] : own_drains_) {
    const bool is_there = std::ranges::contains(targets_, key, &DrainTarget::key);
    // After a reboot, an agent may register dead instances again, so check their health too.
    const bool is_up = is_there && !idle_keys_.contains(key);
    if (!is_up) services_with_loss.insert(drained.instance.service);
    if (!is_up && !drained.is_late) ++vacancies[drained.instance.service];
    if (is_up && drained.is_late) --vacancies[drained.instance.service];
  }
  for (DrainTarget& target : targets_) {
    if (!target.election.empty()) continue;
    const auto drained = own_drains_.find(target.key);
    const bool is_idle = idle_keys_.contains(target.key);
    target.is_late = drained != own_drains_.end()
                         ? drained->second.is_late
                         : has_begun || is_idle || vacancies[target.instance.service]-- > 0;
    target.may_be_successor =
        drained == own_drains_.end() && services_with_loss.contains(target.instance.service);
    target.is_optional = target.is_optional || (target.is_late && has_own_drain());
  }
}

void DrainSurvey::end_first_pass(bool has_begun) {
  add_namesakes();
  mark_newcomers(has_begun && has_own_drain());
  for (DrainTarget& target : targets_) {
    target.is_spared = spares(target);
    if (!target.election.empty()) hosts_.insert(drain_.host);
  }
  is_late_ = true;
}

// Hosts behind different routers may have the same address. So a matching address is enough only if
// the drain or this host has no fingerprint.
bool DrainSurvey::is_drain_of_host(const rollout::Drain& drain, const DrainTarget& target) const {
  if (std::ranges::contains(targets_, target.key, &DrainTarget::key)) return true;
  if (own_drains_.contains(target.key)) return true;
  return std::ranges::contains(machine_.hosts, drain.host) &&
         (drain.id == drain_.id || machine_.fingerprint.empty() || drain.fingerprint.empty() ||
          rollout::installation_in(drain.fingerprint) ==
              rollout::installation_in(machine_.fingerprint));
}

void DrainSurvey::take_drains(DrainTarget target, const KeyValue& kv) {
  const std::vector<rollout::Drain> drains = rollout::drains_in(kv);
  const auto own = std::ranges::find_if(
      drains, [this](const rollout::Drain& drain) { return drain.is_same_run(drain_); });
  const bool is_own = own != drains.end();
  if (is_own) {
    target.is_late = own->is_late;
    own_drains_.insert_or_assign(target.key, target);
    shared_drains_[target.key] = drains;
  }
  for (const rollout::Drain& drain : drains) {
    if (drain.is_same_run(drain_) || !is_drain_of_host(drain, target)) continue;
    if (wanted_ == Wanted::all_drains) target.earlier_drains.push_back(drain);
    if (drain.rollout == drain_.rollout || !target.election.empty()) continue;
    std::erase_if(other_drains_, [&](const OtherDrain& known) {
      return known.service == target.instance.service && known.drain.is_same_run(drain);
    });
    other_drains_.push_back({target.instance.service, target.key, drain});
  }
  if (wanted_ != Wanted::in_service && (is_own || !target.earlier_drains.empty())) {
    add(std::move(target));
  }
}

// A vanished instance keeps its drain even after the host is repaired. Returns true if `other` is
// stale, because it covers none of the service's instances that this run has drained. The drained
// instances were in service, so their successors must return to service too.
bool DrainSurvey::is_outdated(const OtherDrain& other) const {
  const auto is_other = [&other](const rollout::Drain& drain) {
    return drain.is_same_run(other.drain);
  };
  bool has_drained_service = false;
  for (const auto& [key, drained] : own_drains_) {
    if (drained.instance.service != other.service) continue;
    if (std::ranges::any_of(shared_drains_.at(key), is_other)) return false;
    has_drained_service = true;
  }
  return has_drained_service;
}

std::vector<OtherDrain> DrainSurvey::drains_to_inherit(const DrainTarget& target) const {
  if (!target.is_late && !target.is_undrained && !target.may_be_successor) return {};
  const std::string& service = target.instance.service;
  if (!scope_.covers(service) || count_in_service(awaited_, service) > 0) return {};
  std::vector<OtherDrain> drains = other_drains_;
  std::erase_if(drains, [&](const OtherDrain& other) {
    return other.service != service || other.key == target.key || is_outdated(other);
  });
  return drains;
}

void DrainSurvey::add(DrainTarget target) {
  const auto known = std::ranges::find(targets_, target.key, &DrainTarget::key);
  if (known != targets_.end()) {
    if (known->is_undrained) {
      *known = std::move(target);
    } else if (!target.is_undrained) {
      // The instance may have inherited a drain since it was found.
      known->earlier_drains = std::move(target.earlier_drains);
    }
    return;
  }
  target.is_late = target.is_late || is_late_;
  target.is_optional = target.is_optional || is_late_;
  target.is_spared = is_late_ && spares(target);
  targets_.push_back(std::move(target));
}

std::string leader_key_for(const registry::EntryName& instance) {
  const std::string service = elected_service_of(instance);
  return service.empty() ? "" : registry::instance_key(service, "leader");
}

}  // namespace conclave::runner
