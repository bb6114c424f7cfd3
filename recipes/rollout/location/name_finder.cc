#include "conclave/rollout/location/name_finder.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "conclave/registry/host_match.h"

namespace conclave::rollout {
namespace {

bool has_host(const std::vector<std::string>& hosts, const std::string& host) {
  return std::ranges::count(hosts, host) > 0;
}

bool is_stated_internal(const Instance& instance) {
  const auto external = instance.metadata.find("external");
  return external != instance.metadata.end() && external->second == "false";
}

// Returns, for example, "web/a at 10.0.0.8:80 (and 2 more)".
std::string first_of_several(const Instance& first, std::size_t count) {
  return first.service + "/" + first.id + " at " + first.address +
         (count > 1 ? " (and " + std::to_string(count - 1) + " more)" : "");
}

}  // namespace

std::string first_label(const std::string& host) {
  return registry::canonical_host(host.substr(0, host.find('.')));
}

NameFinder::NameFinder(LocalFacts facts)
    : facts_(std::move(facts)), found_{.machine = facts_.machine} {}

bool NameFinder::is_from_here(const Location& location) const {
  const std::string& own = facts_.machine.fingerprint;
  return !own.empty() && location.origin.fingerprint == own;
}

bool NameFinder::has_own_host_name(const std::string& host) const {
  const std::string& own = facts_.machine.host_name;
  return !own.empty() && first_label(host) == first_label(own);
}

bool NameFinder::is_local(const std::string& host) const {
  return has_host(facts_.machine.hosts, host) || has_host(facts_.bridges, host) ||
         host.starts_with("127.") || host == "::1";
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
  const registry::Origin& origin = location.origin;
  if (origin.has_address && !is_same_network(origin.fingerprint, facts_.machine.fingerprint)) {
    claimed_.insert(location.host);
  }
  const bool may_be_own = is_from_here(location) || has_own_host_name(location.host) ||
                          has_host(facts_.bridges, location.host) ||
                          match(facts_.machine, location) == Match::yes;
  if (!may_be_own) return;
  Instance instance = registry::decode_instance(name.value(), kv).value();
  const std::uint16_t port = parse_host_port(instance.address).value().port;
  entries_.push_back({kv, std::move(instance), std::move(location), port});
}

// An alias takes the records of all writers. So it must lead nowhere else, and the caller passes
// only names that begin with the host's own name.
void NameFinder::learn_alias(const std::string& name) {
  if (has_host(found_.machine.hosts, name)) return;
  std::vector<std::string> addresses = facts_.resolve(name);
  std::erase(addresses, name);
  const auto is_own = [this](const std::string& one) {
    return has_host(facts_.machine.hosts, one);
  };
  if (addresses.empty() || !std::ranges::all_of(addresses, is_own)) return;
  add_alias(name);
  add_shared_name(name);  // The next run starts with these names.
}

// `foreign` are the instances that this machine has registered at addresses that no machine is
// known to have. Either a router forwards such an address to this machine, or the machine announces
// another one. A machine has one outside address, and a forwarded port must listen on it.
void NameFinder::learn_forwarded_address(const std::vector<const Entry*>& foreign) {
  if (foreign.empty()) return;
  std::vector<std::string> common = facts_.resolve(foreign.front()->location.host);
  bool has_evidence = false;
  for (const Entry* entry : foreign) {
    const std::vector<std::string> addresses = facts_.resolve(entry->location.host);
    std::erase_if(common, [&](const std::string& one) { return !has_host(addresses, one); });
    const bool is_stated = entry->location.is_writer || is_stated_internal(entry->instance);
    if (is_stated) add_shared_name(entry->location.host);
    has_evidence = has_evidence || is_stated || facts_.ports.contains(entry->port);
  }
  std::vector<const Entry*> unsure = foreign;
  std::erase_if(unsure, [this](const Entry* entry) {
    return match(found_.machine, entry->location) == Match::yes;
  });
  if (unsure.empty()) return;
  const std::string which = first_of_several(unsure.front()->instance, unsure.size());
  if (common.empty() || !has_evidence) {
    found_.warnings.push_back(which +
                              " is not drained, because its address is not known to lead to this "
                              "machine; register it with the metadata external=false if it runs "
                              "here, and with external=true if it does not");
    return;
  }
  for (const Entry* entry : unsure) add_shared_name(entry->location.host);
  found_.warnings.push_back(which +
                            " is drained, because it seems to run on this machine behind NAT; "
                            "register it with the metadata external=false if it does, and with "
                            "external=true if it does not");
}

// A container with a published port may register the address of its machine's bridge, which other
// machines have too. Two instances with the same port show that several machines do that.
void NameFinder::learn_bridge(const std::string& bridge) {
  const Entry* first = nullptr;
  std::size_t count = 0;
  std::set<std::uint16_t> ports;
  for (const Entry& entry : entries_) {
    if (entry.location.host != bridge || entry.location.origin.has_address ||
        match(found_.machine, entry.location) == Match::yes) {
      continue;
    }
    if (count++ == 0) first = &entry;
    ports.insert(entry.port);
  }
  if (first == nullptr) return;
  if (ports.size() == count && std::ranges::includes(facts_.ports, ports)) return add_alias(bridge);
  found_.warnings.push_back(first_of_several(first->instance, count) +
                            " is not drained, because other machines have that address too; if "
                            "only this machine uses it, add --drain-host " +
                            bridge);
}

FoundNames NameFinder::finish() && {
  for (const std::string& name : facts_.machine.shared_names) {
    if (has_own_host_name(name)) learn_alias(name);
  }
  const auto is_here = [this](const std::string& host) { return is_local(host); };
  const auto is_claimed = [this](const std::string& host) { return claimed_.contains(host); };
  std::vector<const Entry*> foreign;
  for (const Entry& entry : entries_) {
    const std::string& host = entry.location.host;
    if (has_own_host_name(host)) learn_alias(host);
    if (!is_from_here(entry.location) || entry.location.origin.has_address) continue;
    const bool is_named = host == facts_.machine.named_host;
    if (!is_named && has_host(found_.machine.hosts, host)) continue;
    const std::vector<std::string> addresses = facts_.resolve(host);
    if (!is_named && std::ranges::any_of(addresses, is_here)) {
      // Other machines may resolve the same name to themselves, so it is no alias.
      add_shared_name(host);
    } else if (is_stated_internal(entry.instance) || std::ranges::none_of(addresses, is_claimed)) {
      foreign.push_back(&entry);
    }
  }
  learn_forwarded_address(foreign);
  for (const std::string& bridge : facts_.bridges) learn_bridge(bridge);
  for (Entry& entry : entries_) {
    if (match(found_.machine, entry.location) != Match::yes) continue;
    found_.instances.push_back(std::move(entry.kv));
  }
  return std::move(found_);
}

}  // namespace conclave::rollout
