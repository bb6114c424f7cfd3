#include "conclave/base/os/this_machine.h"

#include <algorithm>
#include <cstdlib>

#include <netinet/in.h>
#include <sys/socket.h>
// The C library lacks IPV6_PREFER_SRC_PUBLIC, and its header must come first.
#include <linux/in6.h>

#include "conclave/base/os/resolver.h"
#include "conclave/base/os/unique_fd.h"
#include "conclave/base/text/address_spelling.h"
#include "conclave/base/text/format.h"
#include "conclave/base/text/numbers.h"
#include "conclave/base/text/url.h"

namespace conclave {

bool is_loopback(const std::string& host) {
  return host == "localhost" || normalized_host(host) == "::1" ||
         (host.starts_with("127.") && is_bindable_host(host));
}

std::vector<std::string> own_ips() {
  std::vector<std::string> found;
  const auto all = interface_addresses();
  if (!all) return found;
  for (const InterfaceAddress& own : *all) {
    // Skip interfaces that are down: kube-proxy puts the addresses of remote services on one.
    if (!own.is_up) continue;
    if (const std::string ip = own.address.ip(); !ip.empty()) found.push_back(ip);
  }
  return found;
}

Result<std::string> with_own_host(const std::string& address,
                                  const std::vector<std::string>& endpoints) {
  const auto port =
      address.starts_with(':') ? parse_integer<std::uint16_t>(address.substr(1)) : std::nullopt;
  if (!port) return address;
  Error error{Errc::invalid_argument,
              "the cluster is reached over loopback, which other hosts cannot use; write HOST" +
                  address + ", or give the members' own addresses in --endpoints"};
  std::vector<SocketAddress> targets;
  for (const std::string& endpoint : endpoints) {
    const Result<Url> url = parse_host_port_or_url(endpoint);
    if (!url) continue;
    const Result<std::vector<SocketAddress>> found = resolve_host(url->host, url->port);
    if (found) targets.append_range(*found);
    if (!found) error = {Errc::unavailable, url->host + ": " + found.error().message};
  }
  // Prefer IPv4: many servers listen only on IPv4, and at boot the IPv6 route often appears later.
  std::ranges::stable_partition(targets, [](const auto& one) { return one.family() == AF_INET; });
  for (const SocketAddress& target : targets) {
    const UniqueFd probe(::socket(target.family(), SOCK_DGRAM | SOCK_CLOEXEC, 0));
    // A temporary IPv6 address would be gone within days.
    const int stable = IPV6_PREFER_SRC_PUBLIC;
    ::setsockopt(probe.get(), IPPROTO_IPV6, IPV6_ADDR_PREFERENCES, &stable, sizeof(stable));
    const bool has_route =
        probe.get() >= 0 && ::connect(probe.get(), target.get(), target.size) == 0;
    const std::string own = SocketAddress::of_socket(probe.get()).ip();
    if (!has_route) error = {Errc::unavailable, "no route leads to " + target.ip()};
    if (has_route && !is_loopback(own)) return Url{"", own, *port}.address();
  }
  return Error{error.code,
               formatted("cannot find this host's address for {}: {}", address, error.message)};
}

std::string peer_ip_of(int fd) {
  SocketAddress peer{.size = sizeof(sockaddr_storage)};
  if (::getpeername(fd, reinterpret_cast<sockaddr*>(&peer.storage), &peer.size) != 0) return "";
  // A socket for both families shows an IPv4 client as ::ffff:10.0.0.7.
  const std::string ip = peer.ip();
  return ip.starts_with("::ffff:") ? ip.substr(ip.rfind(':') + 1) : ip;
}

bool is_this_machine(const std::string& peer_ip) {
  // Our container image sets this variable. A rootless engine forwards a published port from the
  // container's own address, which would make the whole network look like this host.
  // NOLINTNEXTLINE(concurrency-mt-unsafe): no thread changes the environment
  static const bool only_loopback = std::getenv("CONCLAVE_IN_IMAGE") != nullptr;
  return is_loopback(peer_ip) || (!only_loopback && std::ranges::count(own_ips(), peer_ip) > 0);
}

}  // namespace conclave
