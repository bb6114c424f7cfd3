#include "conclave/rollout/location.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include <arpa/inet.h>

#include "conclave/registry/host_match.h"
#include "conclave/registry/host_override.h"
#include "conclave/rollout/entries.h"
#include "conclave/rollout/planted_bugs.h"

namespace conclave::rollout {
namespace {

bool is_public_ipv4(const std::string& host) {
  struct Block {
    std::uint32_t first;
    int prefix_bits;
  };
  // 0/8, 10/8, 100.64/10, 127/8, 169.254/16, 172.16/12 and 192.168/16.
  constexpr Block kPrivateBlocks[] = {{0, 8},          {0x0a000000, 8},  {0x64400000, 10},
                                      {0x7f000000, 8}, {0xa9fe0000, 16}, {0xac100000, 12},
                                      {0xc0a80000, 16}};
  in_addr parsed{};
  if (::inet_pton(AF_INET, host.c_str(), &parsed) != 1) return false;
  const std::uint32_t address = ntohl(parsed.s_addr);
  return std::ranges::none_of(kPrivateBlocks, [address](const Block& block) {
    return (address ^ block.first) >> (32 - block.prefix_bits) == 0;
  });
}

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
  return machine;
}

KnownMachine KnownMachine::of_permit(const Holder& permit) {
  KnownMachine machine =
      of(permit.drain_host, permit.drain_aliases, permit.fingerprint, permit.drain_names);
  machine.may_have_rebooted = true;
  return machine;
}

Match match(const KnownMachine& machine, const Location& location) {
  const registry::Origin& origin = location.origin;
  bool may_be_namesake = true;
  if (!machine.fingerprint.empty() && !origin.fingerprint.empty()) {
    const auto [installation, network] = installation_and_network(machine.fingerprint);
    const auto [its_installation, its_network] = installation_and_network(origin.fingerprint);
    const bool is_own_record =
        installation == its_installation && (network == its_network || machine.may_have_rebooted);
    // A clone looks like the same machine after a reboot. So a record of another boot that has its
    // writer's own address counts only if that address is the machine's too.
    if (is_own_record && (location.is_writer || (origin.has_address && network == its_network) ||
                          std::ranges::count(machine.shared_names, location.host) > 0 ||
                          (!origin.has_address && may_be_forwarded(location.host, machine.hosts) &&
                           !CONCLAVE_PLANTED(forwarded_instance_missed)))) {
      return Match::yes;
    }
    // A container on the machine's own network has the machine's interfaces.
    const bool shares_interfaces = network == its_network || is_own_record;
    if (origin.has_address && !shares_interfaces && !CONCLAVE_PLANTED(shared_address_counts)) {
      return Match::no;
    }
    may_be_namesake = network == its_network || installation == its_installation;
  }
  if (std::ranges::count(machine.hosts, location.host) > 0) return Match::yes;
  const bool has_its_name = !location.host_name.empty() && location.host_name == machine.host_name;
  return has_its_name && may_be_namesake ? Match::namesake : Match::no;
}

bool may_be_forwarded(const std::string& host, const std::vector<std::string>& own_hosts) {
  return is_public_ipv4(host) && std::ranges::none_of(own_hosts, is_public_ipv4);
}

}  // namespace conclave::rollout
