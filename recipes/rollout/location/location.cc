#include "conclave/rollout/location/location.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "conclave/registry/host_match.h"
#include "conclave/registry/host_override.h"
#include "conclave/rollout/planted_bugs.h"
#include "conclave/rollout/stored/entries.h"

namespace conclave::rollout {
namespace {

// Returns the two parts of a fingerprint, which own_fingerprint() describes.
std::pair<std::string_view, std::string_view> installation_and_network(std::string_view text) {
  const std::size_t slash = std::min(text.find('/'), text.size());
  return {text.substr(0, slash), text.substr(slash)};
}

}  // namespace

Location Location::of_instance(const registry::EntryName& name, const KeyValue& kv) {
  if (name.kind != registry::EntryName::Kind::instance) return {};
  const Result<Instance> instance = registry::decode_instance(name, kv);
  if (!instance) return {};
  // Only the entries of `conclave elect --register` have a fingerprint but name no announcer.
  return {.host = machine_of(*instance),
          .origin = registry::origin_of(kv),
          .is_writer = registry::announcer_of(kv) == registry::Announcer{}};
}

KnownMachine KnownMachine::of(const std::string& drain_host,
                              const std::vector<std::string>& aliases, std::string fingerprint,
                              std::vector<std::string> shared_names) {
  KnownMachine machine{.fingerprint = std::move(fingerprint),
                       .shared_names = std::move(shared_names)};
  const auto add = [&machine](const std::string& text) {
    if (const auto host = registry::checked_host(text)) machine.hosts.push_back(*host);
  };
  add(drain_host);
  std::ranges::for_each(aliases, add);
  // With aliases, the host has --drain, so its drain_host is one of them unless a person gave it.
  if (!drain_host.empty() && machine.hosts.size() > 1) {
    const std::string& first = machine.hosts.front();
    const bool is_everywhere = first.starts_with("127.") || is_default_bridge_address(first);
    if (!is_everywhere && std::ranges::count(machine.hosts, first) == 1) machine.named_host = first;
  }
  return machine;
}

KnownMachine KnownMachine::of_permit(const Holder& permit) {
  KnownMachine machine =
      of(permit.drain_host, permit.drain_aliases, permit.fingerprint, permit.drain_names);
  machine.may_have_rebooted = true;
  return machine;
}

Match match(const KnownMachine& machine, const Location& location) {
  if (!machine.named_host.empty() && location.host == machine.named_host) return Match::yes;
  const registry::Origin& origin = location.origin;
  if (!machine.fingerprint.empty() && !origin.fingerprint.empty()) {
    const bool has_network = is_same_network(machine.fingerprint, origin.fingerprint);
    const bool is_own_record = installation_and_network(machine.fingerprint).first ==
                                   installation_and_network(origin.fingerprint).first &&
                               (has_network || machine.may_have_rebooted);
    const bool is_shared_name = std::ranges::count(machine.shared_names, location.host) > 0 &&
                                !CONCLAVE_PLANTED(forwarded_instance_missed);
    // A clone looks like the same machine after a reboot. So a record of another boot that has its
    // writer's own address counts only if that address is the machine's too.
    if (is_own_record &&
        (location.is_writer || (origin.has_address && has_network) || is_shared_name)) {
      return Match::yes;
    }
    // A container on the machine's own network has the machine's interfaces.
    if (origin.has_address && !has_network && !is_own_record &&
        !CONCLAVE_PLANTED(shared_address_counts)) {
      return Match::no;
    }
  }
  if (std::ranges::count(machine.hosts, location.host) > 0) return Match::yes;
  const bool has_its_name = !location.host_name.empty() && location.host_name == machine.host_name;
  return has_its_name ? Match::namesake : Match::no;
}

bool is_same_network(const std::string& fingerprint, const std::string& other) {
  const std::string_view network = installation_and_network(fingerprint).second;
  return !network.empty() && network == installation_and_network(other).second;
}

bool is_default_bridge_address(const std::string& host) {
  return host == "172.17.0.1" || host == "10.88.0.1" || host == "192.168.122.1";
}

}  // namespace conclave::rollout
