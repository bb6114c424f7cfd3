#include "conclave/rollout/location/location.h"

#include <algorithm>
#include <utility>

#include "conclave/base/os/this_machine.h"
#include "conclave/registry/host_match.h"
#include "conclave/registry/host_override.h"
#include "conclave/rollout/stored/entries.h"

namespace conclave::rollout {

Location Location::of_instance(const registry::EntryName& name, const KeyValue& kv) {
  if (name.kind != registry::EntryName::Kind::instance) return {};
  const Result<Instance> instance = registry::decode_instance(name, kv);
  if (!instance) return {};
  const registry::Origin origin = registry::origin_of(kv);
  const auto external = instance->metadata.find("external");
  const bool is_stated = external != instance->metadata.end() && external->second == "false";
  const bool is_known = is_stated || instance->runs_at_announcer;
  // Only `conclave elect --register` writes a fingerprint without an announcing process.
  const bool is_candidate = registry::announcer_of(kv) == registry::Announcer{};
  return {.host = host_of(*instance),
          .origin = origin,
          .is_writer = is_candidate || (is_known && !origin.has_address),
          .may_be_watched = instance->runs_at_announcer && !is_stated};
}

LocatedHost LocatedHost::of(const std::string& drain_host, const std::vector<std::string>& aliases,
                            std::string fingerprint, std::vector<std::string> shared_names) {
  LocatedHost machine{.fingerprint = std::move(fingerprint),
                      .shared_names = std::move(shared_names)};
  const auto add = [&machine](const std::string& text) {
    if (const auto host = registry::checked_host(text)) machine.hosts.push_back(*host);
  };
  add(drain_host);
  std::ranges::for_each(aliases, add);
  // Only --drain gives aliases. If drain_host is not an alias, an operator has named it.
  if (!drain_host.empty() && machine.hosts.size() > 1) {
    const std::string& first = machine.hosts.front();
    const bool is_everywhere = is_loopback(first) || is_default_bridge_address(first);
    if (!is_everywhere && std::ranges::count(machine.hosts, first) == 1) machine.named_host = first;
  }
  return machine;
}

LocatedHost LocatedHost::of_permit(const Holder& permit) {
  LocatedHost machine =
      of(permit.drain_host, permit.drain_aliases, permit.fingerprint, permit.drain_names);
  machine.may_have_rebooted = true;
  return machine;
}

Match match(const LocatedHost& machine, const Location& location) {
  if (!machine.named_host.empty() && location.host == machine.named_host) return Match::yes;
  const registry::Origin& origin = location.origin;
  if (!machine.fingerprint.empty() && !origin.fingerprint.empty()) {
    const auto has_name = [&machine](const std::string& name) {
      return !name.empty() && std::ranges::contains(machine.shared_names, name);
    };
    const bool is_from_here = is_same_network(machine.fingerprint, origin.fingerprint) ||
                              has_name(network_in(origin.fingerprint));
    // A cloned host looks like this host after a reboot. So a record from another boot that has its
    // writer's own address matches only if this host has the same address.
    const bool is_alike =
        installation_in(machine.fingerprint) == installation_in(origin.fingerprint);
    const bool may_be_own = is_from_here || (is_alike && machine.may_have_rebooted);
    const bool is_watched = location.may_be_watched && has_name(elsewhere_mark(location.host));
    const bool leads_here = has_name(location.host);
    if (may_be_own && ((location.is_writer && !is_watched) || leads_here)) return Match::yes;
    if (origin.has_address && is_from_here) return Match::yes;
    if (origin.has_address && !may_be_own) return Match::no;
  }
  if (std::ranges::contains(machine.hosts, location.host)) return Match::yes;
  const bool has_its_name = !location.host_name.empty() && location.host_name == machine.host_name;
  return has_its_name ? Match::namesake : Match::no;
}

std::string installation_in(const std::string& fingerprint) {
  return fingerprint.substr(0, fingerprint.find('/') + 1);
}

std::string network_in(const std::string& fingerprint) {
  return fingerprint.substr(std::min(fingerprint.find('/'), fingerprint.size()));
}

bool is_same_network(const std::string& fingerprint, const std::string& other) {
  return !network_in(fingerprint).empty() && network_in(fingerprint) == network_in(other);
}

bool is_default_bridge_address(const std::string& host) {
  return host == "172.17.0.1" || host == "10.88.0.1" || host == "192.168.122.1";
}

}  // namespace conclave::rollout
