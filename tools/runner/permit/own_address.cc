#include "conclave/runner/permit/own_address.h"

#include <algorithm>
#include <memory>

#include <netdb.h>

#include "conclave/base/os/resolver.h"
#include "conclave/registry/host_match.h"
#include "conclave/session/queue.h"

namespace conclave::runner {
namespace {

std::string numeric_host_of(const SocketAddress& address) {
  const std::string host = address.ip();
  return host.substr(0, host.find('%'));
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
  std::vector<std::string> hosts{host};
  const Result<std::vector<SocketAddress>> addresses = resolve_host(host, 0);
  if (!addresses) return hosts;
  for (const SocketAddress& address : *addresses) {
    hosts.push_back(registry::canonical_host(numeric_host_of(address)));
  }
  return hosts;
}

std::vector<std::string> own_hosts() {
  std::vector<std::string> hosts = own_addresses();
  // Docker, Podman and libvirt give their bridge the same address on every machine.
  std::erase_if(hosts, [](const std::string& host) {
    return host == "172.17.0.1" || host == "10.88.0.1" || host == "192.168.122.1";
  });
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
