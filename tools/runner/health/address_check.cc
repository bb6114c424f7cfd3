#include "conclave/runner/health/address_check.h"

#include <algorithm>
#include <cerrno>
#include <fstream>
#include <sstream>
#include <utility>

#include <arpa/inet.h>

#include "conclave/base/os/this_machine.h"
#include "conclave/base/text/url.h"
#include "conclave/registry/instance.h"
#include "conclave/runner/guardian/notice.h"
#include "conclave/runner/health/probe_connection.h"

namespace conclave::runner {
namespace {

constexpr int kTimeoutsUntilUnchecked = 3;

PortFacts facts_of_port(const HostPort& at, const std::vector<SocketAddress>& addresses) {
  PortFacts port;
  for (const auto& [protocol, ips] : {std::pair("tcp", &port.tcp), {"udp", &port.udp}}) {
    for (const BoundSocket& socket : bound_sockets(protocol))
      if (socket.port == at.port) ips->push_back(socket.ip);
  }
  for (const SocketAddress& address : addresses) {
    const std::string ip = address.ip();
    port.ips.push_back(ip.substr(0, ip.find('%')));
    port.is_own |= is_loopback(ip) || std::ranges::contains(own_ips(), ip);
    // Debian maps a host's own name to 127.0.1.1, but clients resolve it to a real address.
    if (is_loopback(ip) && !is_loopback(at.host)) port.ips.append_range(own_ips());
  }
  return port;
}

}  // namespace

UnreachedPort::Verdict UnreachedPort::judge(int error, const PortFacts& port) {
  // Only refusals and timeouts count. Other errors may mean that the network is not up yet.
  has_refused_ |= error == ECONNREFUSED;
  timeouts_ = error == ETIMEDOUT ? std::min(timeouts_ + 1, kTimeoutsUntilUnchecked) : 0;
  const bool has_ipv4 = std::ranges::any_of(port.ips, [](auto& ip) { return ip.contains('.'); });
  const bool has_udp_wildcard = std::ranges::contains(port.udp, "::") ||
                                (has_ipv4 && std::ranges::contains(port.udp, "0.0.0.0"));
  const bool has_udp = std::ranges::find_first_of(port.udp, port.ips) != port.udp.end();
  if (has_udp || (port.is_own && has_udp_wildcard)) return Verdict::up;
  if (port.is_own) return Verdict::down;
  // A router that forwards only UDP refuses TCP, so presume that a UDP-only server is up. If the
  // server also listens on TCP, as for HTTP/3, a refusal means that the address leads elsewhere.
  if (has_udp_wildcard && port.tcp.empty()) return Verdict::presumed_up;
  const bool is_served =
      !std::ranges::all_of(port.tcp, is_loopback) || !std::ranges::all_of(port.udp, is_loopback);
  const bool is_silent = timeouts_ == kTimeoutsUntilUnchecked && !has_refused_;
  return is_served && is_silent ? Verdict::presumed_up : Verdict::down;
}

std::vector<BoundSocket> bound_sockets(const std::string& protocol) {
  std::vector<BoundSocket> found;
  for (const int family : {AF_INET, AF_INET6}) {
    std::ifstream file("/proc/self/net/" + protocol + (family == AF_INET6 ? "6" : ""));
    std::string line, local, remote, state, inode, x;
    for (std::getline(file, line); std::getline(file, line);) {
      std::istringstream(line) >> x >> local >> remote >> state >> x >> x >> x >> x >> x >> inode;
      // The file lists listeners first, so stop before the many connections of a busy host.
      if (protocol == "tcp" && state != "0A") break;
      if (!remote.ends_with(":0000")) continue;
      // The file has each four bytes of an address as a number in this machine's byte order.
      const std::size_t colon = local.find(':');
      std::uint32_t words[4] = {};
      for (std::size_t i = 0; i < colon / 8; ++i)
        words[i] = static_cast<std::uint32_t>(std::stoul(local.substr(i * 8, 8), {}, 16));
      char text[INET6_ADDRSTRLEN];
      std::string ip = ::inet_ntop(family, words, text, sizeof(text));
      if (ip.contains('.')) ip.erase(0, ip.rfind(':') + 1);  // ::ffff:10.0.0.7
      const auto port = static_cast<std::uint16_t>(std::stoul(local.substr(colon + 1), {}, 16));
      found.push_back({ip, port, inode});
    }
  }
  return found;
}

std::set<std::string> listeners_at(const std::string& address) {
  const HostPort at = parse_host_port(address).value_or(HostPort{});
  const bool is_name = at.host == "localhost" || !is_bindable_host(at.host);
  std::set<std::string> found;
  for (const auto& [ip, port, inode] : bound_sockets("tcp")) {
    if (port == at.port && (is_name || ip == at.host || is_wildcard_host(ip))) found.insert(inode);
  }
  return found;
}

Result<CheckRun> prepare_address_check(const std::string& address, Duration timeout) {
  const HostPort at = parse_host_port(address).value();
  const ProbeTarget target{.host = at.host, .port = at.port};
  const Result<Probe> probe = Probe::make(target);
  if (!probe) return probe.error();
  return CheckRun([=, unreached = std::optional(UnreachedPort()), has_told = false](
                      const std::stop_token& stop, const auto&, auto&) mutable -> Result<void> {
    using enum UnreachedPort::Verdict;
    const Instant deadline = BootClock::now() + timeout;
    const auto ips = probe->resolve(deadline, stop);
    ProbeConnection connection(deadline, stop);
    const Result<void> connected = ips ? connection.open(target, *ips, nullptr) : ips.error();
    if (connected) unreached.reset();
    if (connected || stop.stop_requested()) return {};
    const auto verdict = ips && unreached
                             ? unreached->judge(connection.connect_error(), facts_of_port(at, *ips))
                             : down;
    if (verdict == presumed_up && !std::exchange(has_told, true))
      remark(address + " does not answer this machine, so only its local port is checked");
    if (verdict != down) return {};
    return Error{Errc::io, address + ": " + connected.error().message +
                               " (--check replaces this check; --check true turns it off)"};
  });
}

}  // namespace conclave::runner
