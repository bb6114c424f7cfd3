#include "conclave/runner/rollout/own_address.h"

#include <algorithm>
#include <array>
#include <filesystem>
#include <fstream>
#include <functional>
#include <map>
#include <memory>
#include <sstream>

#include <arpa/inet.h>
#include <net/if.h>
#include <netdb.h>
#include <sys/stat.h>

#include "conclave/base/os/host_identity.h"
#include "conclave/base/os/resolver.h"
#include "conclave/base/os/this_machine.h"
#include "conclave/registry/host_match.h"
#include "conclave/registry/own_origin.h"
#include "conclave/rollout/location/location.h"
#include "conclave/runner/health/address_check.h"

namespace conclave::runner {
namespace {

// Identifies a process's network namespace by a file that, unlike ns/net, every user may see.
ino_t network_of_process(const std::string& pid) {
  struct stat file {};
  return ::stat(("/proc/" + pid + "/net/dev").c_str(), &file) == 0 ? file.st_ino : 0;
}

// Returns "" if the process cannot be seen.
std::string parent_of_process(const std::string& pid) {
  std::string line, state, parent;
  std::getline(std::ifstream("/proc/" + pid + "/stat"), line, '\0');
  std::istringstream(line.substr(line.rfind(')') + 1)) >> state >> parent;
  return parent;
}

bool has_ancestor_in(ino_t network, std::string pid) {
  while (!pid.empty() && network_of_process(pid) != network) pid = parent_of_process(pid);
  return !pid.empty();
}

void add_addresses_of_process(const std::string& pid, std::vector<std::string>& addresses) {
  // A local address is followed by a line "/32 host LOCAL".
  std::ifstream ipv4("/proc/" + pid + "/net/fib_trie");
  for (std::string word, last, address; ipv4 >> word; last = word) {
    if (last == "|--") address = word;
    if (last == "/32" && word == "host") addresses.push_back(address);
  }
  std::ifstream ipv6("/proc/" + pid + "/net/if_inet6");
  for (std::string address, rest; ipv6 >> address && std::getline(ipv6, rest);) {
    for (std::size_t at = 4; at < address.size(); at += 5) address.insert(at, ":");
    addresses.push_back(registry::canonical_host(address));
  }
}

}  // namespace

// Several hosts may have the same address on their loopback interfaces, so those come last.
std::vector<std::string> own_addresses() {
  const Result<std::vector<InterfaceAddress>> interfaces = interface_addresses();
  if (!interfaces) return {};
  std::vector<std::string> addresses;
  for (const bool on_loopback : {false, true}) {
    for (const InterfaceAddress& own : *interfaces) {
      if (own.is_on_loopback != on_loopback) continue;
      const std::string host = own.address.ip();
      const bool is_local =
          is_loopback(host) || host.starts_with("169.254.") || host.starts_with("fe80:");
      if (!host.empty() && !is_local) addresses.push_back(registry::canonical_host(host));
    }
  }
  return addresses;
}

std::vector<std::string> with_addresses(const std::string& host) {
  const Result<std::vector<std::string>> hosts = look_up_addresses(host);
  return hosts ? *hosts : std::vector{host};
}

Result<std::vector<std::string>> look_up_addresses(const std::string& host) {
  std::vector<std::string> hosts{host};
  const Result<std::vector<SocketAddress>> addresses = resolve_host(host, 0);
  if (!addresses && addresses.error().code != Errc::not_found) return addresses.error();
  if (!addresses) return hosts;
  for (const SocketAddress& address : *addresses) {
    hosts.push_back(registry::canonical_host(address.ip().substr(0, address.ip().find('%'))));
  }
  return hosts;
}

std::vector<std::string> default_bridge_addresses() {
  const std::array bridges{"docker0", "podman0", "cni-podman0", "virbr0"};
  if (std::ranges::none_of(bridges, ::if_nametoindex)) return {};
  std::vector<std::string> addresses = own_addresses();
  std::erase_if(addresses, std::not_fn(rollout::is_default_bridge_address));
  return addresses;
}

std::vector<std::string> own_containers() {
  const ino_t own = network_of_process("self");
  std::map<ino_t, std::string> fingerprints;
  std::vector<std::string> names;
  std::error_code error;
  for (std::filesystem::directory_iterator entry("/proc", error), end; !error && entry != end;
       entry.increment(error)) {
    const std::string pid = entry->path().filename();
    const ino_t network = network_of_process(pid);
    if (network == 0 || network == own || !has_ancestor_in(own, pid)) continue;
    if (!fingerprints.contains(network)) add_addresses_of_process(pid, names);
    // The user may be allowed to inspect only some of a container's processes.
    if (fingerprints[network].empty()) fingerprints[network] = network_fingerprint(pid);
  }
  for (const auto& [network, fingerprint] : fingerprints) names.push_back(fingerprint);
  std::erase_if(names, is_loopback);
  return names;
}

// Checks the ancestors, because a daemon from a past upgrade also has the environment variable.
std::set<std::string> enclosing_rollouts(const std::string& key_namespace) {
  std::set<std::string> names;
  std::set<std::string> inherited;
  const auto program_of = [](const std::string& pid) {
    std::string name;
    std::getline(std::ifstream("/proc/" + pid + "/comm"), name);
    return name;
  };
  for (std::string pid = "self"; !pid.empty(); pid = parent_of_process(pid)) {
    if (program_of(pid) == program_of("self")) names.merge(inherited);
    std::ifstream file("/proc/" + pid + "/environ");
    std::map<std::string, std::string> variables;
    for (std::string one; std::getline(file, one, '\0');)
      variables[one.substr(0, one.find('='))] = one.substr(one.find('=') + 1);
    const std::string& name = variables["CONCLAVE_ROLLOUT_NAME"];
    if (!name.empty() && variables["CONCLAVE_ROLLOUT_NAMESPACE"] == key_namespace)
      inherited.insert(name);
  }
  return names;
}

std::set<std::uint16_t> listening_ports() {
  std::set<std::uint16_t> ports;
  for (const BoundSocket& socket : bound_sockets("tcp")) {
    if (!is_loopback(socket.ip)) ports.insert(socket.port);
  }
  return ports;
}

std::vector<std::string> own_hosts() {
  std::vector<std::string> hosts = own_addresses();
  for (const std::string& bridge : default_bridge_addresses()) std::erase(hosts, bridge);
  const auto add = [&hosts](const std::string& name) {
    const Result<std::string> host = registry::checked_host(name);
    if (!host || host->starts_with("localhost") || std::ranges::contains(hosts, *host)) return;
    hosts.push_back(*host);
  };
  const std::string name = own_host_name();
  add(name);
  add(name.substr(0, name.find('.')));
  addrinfo hints{};
  hints.ai_flags = AI_CANONNAME;
  if (addrinfo* found = nullptr; ::getaddrinfo(name.c_str(), nullptr, &hints, &found) == 0) {
    const std::unique_ptr<addrinfo, void (*)(addrinfo*)> owner(found, ::freeaddrinfo);
    if (found->ai_canonname != nullptr) add(found->ai_canonname);
  }
  return hosts;
}

bool is_foreign_host(const std::string& host) {
  if (host == registry::canonical_host(own_host_name())) return false;
  const Result<std::vector<std::string>> hosts = look_up_addresses(host);
  return hosts && std::ranges::none_of(*hosts, registry::is_own_host);
}

}  // namespace conclave::runner
