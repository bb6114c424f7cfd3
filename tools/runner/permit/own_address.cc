#include "conclave/runner/permit/own_address.h"

#include <algorithm>
#include <cstring>
#include <fstream>
#include <memory>
#include <sstream>

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <netdb.h>

#include "conclave/base/os/resolver.h"
#include "conclave/registry/host_match.h"
#include "conclave/rollout/location/location.h"
#include "conclave/session/queue.h"

namespace conclave::runner {
namespace {

std::string numeric_host_of(const SocketAddress& address) {
  const std::string host = address.ip();
  return host.substr(0, host.find('%'));
}

// /proc/net prints an address as 32-bit words in the processor's byte order, each as 8 hex digits.
bool is_loopback_in_proc(const std::string& address) {
  std::vector<std::uint32_t> words;
  for (std::size_t at = 0; at + 8 <= address.size(); at += 8) {
    words.push_back(ntohl(static_cast<std::uint32_t>(std::stoul(address.substr(at, 8), {}, 16))));
  }
  if (words == std::vector<std::uint32_t>{0, 0, 0, 1}) return true;
  const bool is_ipv4 = words.size() == 1 || (words.size() == 4 && words[0] == 0);
  return is_ipv4 && words.back() >> 24 == 127;
}

}  // namespace

// Several machines may have the same address on their loopback interfaces, so those come last.
std::vector<std::string> own_addresses() {
  const Result<std::vector<InterfaceAddress>> interfaces = interface_addresses();
  if (!interfaces) return {};
  std::vector<std::string> addresses;
  for (const bool on_loopback : {false, true}) {
    for (const InterfaceAddress& own : *interfaces) {
      if (own.is_on_loopback != on_loopback) continue;
      const std::string host = own.address.ip();
      const bool is_local = host.starts_with("127.") || host.starts_with("169.254.") ||
                            host == "::1" || host.starts_with("fe80:");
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
    hosts.push_back(registry::canonical_host(numeric_host_of(address)));
  }
  return hosts;
}

std::vector<std::string> default_bridge_addresses() {
  ifaddrs* found = nullptr;
  if (::getifaddrs(&found) != 0) return {};
  const std::unique_ptr<ifaddrs, void (*)(ifaddrs*)> owner(found, ::freeifaddrs);
  const std::set<std::string> bridges{"docker0", "podman0", "cni-podman0", "virbr0"};
  std::vector<std::string> addresses;
  for (const ifaddrs* one = found; one != nullptr; one = one->ifa_next) {
    if (one->ifa_addr == nullptr || one->ifa_addr->sa_family != AF_INET) continue;
    SocketAddress address;
    address.size = sizeof(sockaddr_in);
    std::memcpy(&address.storage, one->ifa_addr, address.size);
    if (bridges.contains(one->ifa_name) && rollout::is_default_bridge_address(address.ip())) {
      addresses.push_back(address.ip());
    }
  }
  return addresses;
}

// The kernel lists the listening sockets first, so the many connections of a server are not read.
std::set<std::uint16_t> listening_ports() {
  std::set<std::uint16_t> ports;
  for (const char* path : {"/proc/self/net/tcp", "/proc/self/net/tcp6"}) {
    std::ifstream file(path);
    std::string line;
    for (std::getline(file, line); std::getline(file, line);) {
      std::string slot, local, remote, state;
      std::istringstream(line) >> slot >> local >> remote >> state;
      const std::size_t colon = local.find(':');
      if (state != "0A" || colon == std::string::npos) break;
      if (is_loopback_in_proc(local.substr(0, colon))) continue;
      ports.insert(static_cast<std::uint16_t>(std::stoul(local.substr(colon + 1), {}, 16)));
    }
  }
  return ports;
}

std::vector<std::string> own_hosts() {
  std::vector<std::string> hosts = own_addresses();
  for (const std::string& bridge : default_bridge_addresses()) std::erase(hosts, bridge);
  const auto add = [&hosts](const std::string& name) {
    const Result<std::string> host = registry::checked_host(name);
    if (!host || host->starts_with("localhost") || std::ranges::count(hosts, *host) > 0) return;
    hosts.push_back(*host);
  };
  const std::string name = HolderInfo::of_this_process("").host;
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
  if (host == registry::canonical_host(HolderInfo::of_this_process("").host)) return false;
  const Result<std::vector<InterfaceAddress>> interfaces = interface_addresses();
  if (!interfaces) return false;
  const Result<std::vector<SocketAddress>> addresses = resolve_host(host, 0);
  if (!addresses) return addresses.error().code == Errc::not_found;
  return std::ranges::none_of(*addresses, [&interfaces](const SocketAddress& address) {
    const std::string wanted = numeric_host_of(address);
    const auto has_it = [&wanted](const InterfaceAddress& own) {
      return numeric_host_of(own.address) == wanted;
    };
    // The loopback interface lists one address, and answers for its whole network.
    return wanted.starts_with("127.") || std::ranges::any_of(*interfaces, has_it);
  });
}

}  // namespace conclave::runner
