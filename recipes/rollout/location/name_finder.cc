#include "conclave/rollout/location/name_finder.h"

#include <algorithm>
#include <optional>
#include <utility>

#include <arpa/inet.h>

#include "conclave/base/text/format.h"
#include "conclave/registry/host_match.h"

namespace conclave::rollout {
namespace {

constexpr const char* kAssumesNat =
    "is drained, because it seems to run on this machine behind NAT; register it with the metadata "
    "external=false if it does, and with external=true if it does not";

bool has_host(const std::vector<std::string>& hosts, const std::string& host) {
  return std::ranges::count(hosts, host) > 0;
}

// NAT translates between different ranges, whereas hosts on one network share a range.
enum class AddressRange : std::uint8_t {
  not_ipv4,
  local,
  ten,
  private_172,
  private_192,
  carrier,
  global
};

// Returns the range of the first IPv4 address among the names of one host.
AddressRange range_of(const std::vector<std::string>& names) {
  for (const std::string& name : names) {
    in_addr parsed{};
    if (::inet_pton(AF_INET, name.c_str(), &parsed) != 1) continue;
    const std::uint32_t address = ntohl(parsed.s_addr);
    const auto is_in = [address](std::uint32_t first, std::uint32_t second, int prefix_bits) {
      return (address ^ (first << 24 | second << 16)) >> (32 - prefix_bits) == 0;
    };
    if (is_in(127, 0, 8) || is_in(169, 254, 16)) return AddressRange::local;
    if (is_in(10, 0, 8)) return AddressRange::ten;
    if (is_in(172, 16, 12)) return AddressRange::private_172;
    if (is_in(192, 168, 16)) return AddressRange::private_192;
    return is_in(100, 64, 10) ? AddressRange::carrier : AddressRange::global;
  }
  return AddressRange::not_ipv4;
}

}  // namespace

std::string first_label(const std::string& host) {
  return registry::canonical_host(host.substr(0, host.find('.')));
}

NameFinder::NameFinder(LocalFacts facts)
    : facts_(std::move(facts)), found_{.machine = facts_.machine} {}

bool NameFinder::is_own(const Entry& entry) const {
  return match(found_.machine, entry.location) == Match::yes;
}

bool NameFinder::is_from_here(const Location& location) const {
  return match(found_.machine, {.origin = location.origin, .is_writer = true}) == Match::yes;
}

bool NameFinder::has_own_host_name(const std::string& host) const {
  const std::string& own = facts_.machine.host_name;
  return !own.empty() && first_label(host) == first_label(own);
}

bool NameFinder::is_local(const std::string& host) const {
  return has_host(facts_.machine.hosts, host) || has_host(facts_.bridges, host) ||
         has_host(facts_.containers, host) || is_loopback(host);
}

void NameFinder::add_shared_name(const std::string& host) {
  if (!has_host(found_.machine.shared_names, host)) found_.machine.shared_names.push_back(host);
}

void NameFinder::add_alias(const std::string& host) {
  found_.machine.hosts.push_back(host);
  found_.aliases.push_back(host);
}

void NameFinder::take(const KeyValue& kv) {
  const std::optional<registry::EntryName> name = registry::parse_key(kv.key);
  Location location = name ? Location::of_instance(*name, kv) : Location();
  if (location.host.empty()) return;
  const std::string network = network_in(location.origin.fingerprint);
  if (!network.empty() && has_host(facts_.containers, network)) add_shared_name(network);
  const bool is_own_record = is_from_here(location);
  if (location.origin.has_address && !is_own_record) claimed_.insert(location.host);
  if (!is_own_record && !has_own_host_name(location.host) && !is_local(location.host)) return;
  Instance instance = registry::decode_instance(name.value(), kv).value();
  const std::uint16_t port = parse_host_port(instance.address).value().port;
  entries_.push_back({kv, std::move(instance), std::move(location), port});
}

// An alias matches records from any writer, so it must resolve only to this host. The caller passes
// only names that begin with the host's own name.
void NameFinder::learn_alias(const std::string& name) {
  if (has_host(found_.machine.hosts, name)) return;
  std::vector<std::string> addresses = facts_.resolve(name);
  std::erase(addresses, name);
  const auto is_here = [this](const auto& one) { return has_host(facts_.machine.hosts, one); };
  if (addresses.empty() || !std::ranges::all_of(addresses, is_here)) return;
  add_alias(name);
  add_shared_name(name);  // The next run starts with these names.
}

// A container with a published port may register the address of its machine's bridge. Other
// machines have the same address, so it is no alias if two instances there have the same port.
void NameFinder::learn_bridge(const std::string& bridge) {
  std::multiset<std::uint16_t> ports;
  for (const Entry& entry : entries_) {
    const Location& at = entry.location;
    if (at.host == bridge && !at.origin.has_address) ports.insert(entry.port);
  }
  if (!ports.empty() && std::ranges::includes(facts_.ports, ports)) add_alias(bridge);
}

// `remote` are instances that this host has registered at addresses it does not have. A host has at
// most one public and one private outside address, so further addresses belong to hosts that it
// only monitors. Exception: the instance's port is open here, and no local instance uses that port.
void NameFinder::learn_watched_hosts(const Entries& remote) {
  std::set<std::uint16_t> unexplained = facts_.ports;
  for (const Entry& entry : entries_) {
    if (is_own(entry) && std::ranges::count(remote, &entry) == 0) unexplained.erase(entry.port);
  }
  Entries listening;
  for (const Entry* entry : remote) {
    if (!entry->location.may_be_watched) continue;
    const std::vector<std::string> names = facts_.resolve(entry->location.host);
    const auto is_beside_it = [&](const Entry* other) {
      const std::vector<std::string> others = facts_.resolve(other->location.host);
      if (std::ranges::find_first_of(others, names) != others.end()) return false;
      const bool are_private =
          range_of(names) != AddressRange::global && range_of(others) != AddressRange::global;
      return range_of(others) == range_of(names) || (are_private && other->location.may_be_watched);
    };
    if (std::ranges::none_of(remote, is_beside_it)) continue;
    if (unexplained.contains(entry->port)) {
      listening.push_back(entry);
    } else {
      add_shared_name(elsewhere_mark(entry->location.host));
    }
  }
  std::erase_if(listening, [this](const Entry* entry) { return !is_own(*entry); });
  warn(listening, kAssumesNat);
}

// If a local instance has the same port, `entry` is either on a neighboring machine, or is the
// local instance's outside address. An outside address is in none of this machine's address ranges,
// and is either public or registered for another service.
bool NameFinder::is_neighbor(const Entry& entry) const {
  const AddressRange range = range_of(facts_.resolve(entry.location.host));
  const auto is_in_range = [range](const std::string& host) { return range_of({host}) == range; };
  const bool is_near =
      range == AddressRange::not_ipv4 || std::ranges::any_of(facts_.machine.hosts, is_in_range);
  return std::ranges::any_of(entries_, [&](const Entry& own) {
    const bool is_partner =
        own.instance.service == entry.instance.service && range != AddressRange::global;
    return own.port == entry.port && is_own(own) && (is_near || is_partner);
  });
}

// `foreign` are the instances that this machine has registered at addresses that no machine is
// known to have. Either a router forwards the address to this machine, or this machine registers
// instances for another machine. A machine has one outside address, and a forwarded port must
// listen on it.
void NameFinder::learn_forwarded_address(Entries foreign) {
  std::erase_if(foreign, [this](const Entry* entry) {
    return entry->location.origin.fingerprint != facts_.machine.fingerprint;
  });
  if (foreign.empty()) return;
  std::vector<std::string> common = facts_.resolve(foreign.front()->location.host);
  bool has_evidence = false;
  for (const Entry* entry : foreign) {
    const std::vector<std::string> addresses = facts_.resolve(entry->location.host);
    std::erase_if(common, [&](const std::string& one) { return !has_host(addresses, one); });
    // A local check may go through a proxy, so it does not prove that the address is ours.
    const bool is_stated = entry->location.is_writer && !entry->instance.runs_at_announcer;
    if (is_stated) add_shared_name(entry->location.host);
    has_evidence = has_evidence || is_stated || facts_.ports.contains(entry->port);
  }
  std::erase_if(foreign, [this](const Entry* entry) { return is_own(*entry); });
  const auto is_explained = [this](const Entry* entry) { return is_neighbor(*entry); };
  if (common.empty() || !has_evidence || std::ranges::any_of(foreign, is_explained)) return;
  for (const Entry* entry : foreign) add_shared_name(entry->location.host);
  warn(foreign, kAssumesNat);
}

void NameFinder::warn(const Entries& entries, const std::string& text) {
  if (entries.empty()) return;
  const Instance& first = entries.front()->instance;
  const std::string more = formatted(" (and {} more)", entries.size() - 1);
  found_.warnings.push_back(formatted("{}/{} at {}{} {}", first.service, first.id, first.address,
                                      entries.size() > 1 ? more : "", text));
}

// Warns about instances whose host is unknown: those left in `foreign`, and those that another
// writer has registered at an address of this host or its containers.
void NameFinder::warn_of_unknown(Entries foreign, const std::set<std::uint16_t>& own_ports) {
  std::erase_if(foreign, [this](const Entry* entry) { return is_own(*entry); });
  warn(foreign,
       "is not drained, because its address is not known to lead to this machine; register "
       "it with the metadata external=false if it runs here, and with external=true if it "
       "does not");
  Entries doubtful;
  for (const Entry& entry : entries_) {
    const std::string& host = entry.location.host;
    const registry::Origin& origin = entry.location.origin;
    const bool may_be_container = origin.fingerprint.empty() || has_host(facts_.containers, "");
    const bool explains_port = facts_.ports.contains(entry.port) && !own_ports.contains(entry.port);
    const bool may_be_own = (has_host(facts_.containers, host) && may_be_container) ||
                            (has_host(facts_.machine.hosts, host) && explains_port) ||
                            (has_host(facts_.bridges, host) && !origin.has_address);
    if (may_be_own && !is_own(entry)) doubtful.push_back(&entry);
  }
  if (doubtful.empty()) return;
  const std::string& host = doubtful.front()->location.host;
  warn(doubtful,
       "is not drained, because other machines may have that address too; if it is a "
       "container here, register it with a current conclave, and run this command as root; "
       "or, if only this machine uses the address, add --drain-host " +
           host);
}

FoundNames NameFinder::finish() && {
  for (const std::string& name : facts_.machine.shared_names) {
    if (has_own_host_name(name)) learn_alias(name);
  }
  const auto is_here = [this](const std::string& host) { return is_local(host); };
  const auto is_claimed = [this](const std::string& host) { return claimed_.contains(host); };
  Entries remote;
  Entries foreign;
  for (const Entry& entry : entries_) {
    const std::string& host = entry.location.host;
    if (has_own_host_name(host)) learn_alias(host);
    if (!is_from_here(entry.location) || entry.location.origin.has_address) continue;
    const bool is_named = host == facts_.machine.named_host;
    if (!is_named && has_host(found_.machine.hosts, host)) continue;
    const std::vector<std::string> addresses = facts_.resolve(host);
    if (!is_named && std::ranges::any_of(addresses, is_here)) {
      // Other machines may resolve this name to themselves too, so it is not an alias.
      add_shared_name(host);
    } else {
      remote.push_back(&entry);
      if (std::ranges::none_of(addresses, is_claimed)) foreign.push_back(&entry);
    }
  }
  for (const std::string& bridge : facts_.bridges) learn_bridge(bridge);
  learn_watched_hosts(remote);
  std::set<std::uint16_t> own_ports;
  for (const Entry& entry : entries_) {
    if (is_own(entry)) own_ports.insert(entry.port);
  }
  learn_forwarded_address(foreign);
  warn_of_unknown(foreign, own_ports);
  for (Entry& entry : entries_) {
    if (is_own(entry)) found_.instances.push_back(std::move(entry.kv));
  }
  return std::move(found_);
}

}  // namespace conclave::rollout
