#include "conclave/base/os/this_machine.h"

#include <algorithm>
#include <cstdlib>

#include <sys/socket.h>

#include "conclave/base/os/resolver.h"
#include "conclave/base/text/address_spelling.h"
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
    // kube-proxy keeps the addresses of services, which lead elsewhere, on one that is down.
    if (!own.is_up) continue;
    if (const std::string ip = own.address.ip(); !ip.empty()) found.push_back(ip);
  }
  return found;
}

std::string peer_ip_of(int fd) {
  SocketAddress peer{.size = sizeof(sockaddr_storage)};
  if (::getpeername(fd, reinterpret_cast<sockaddr*>(&peer.storage), &peer.size) != 0) return "";
  // A socket for both families shows an IPv4 client as ::ffff:10.0.0.7.
  const std::string ip = peer.ip();
  return ip.starts_with("::ffff:") ? ip.substr(ip.rfind(':') + 1) : ip;
}

bool is_this_machine(const std::string& peer_ip) {
  // The image sets this. A rootless engine forwards a published port from the container's own
  // address, which would make the whole network look like this machine.
  // NOLINTNEXTLINE(concurrency-mt-unsafe): no thread changes the environment
  static const bool only_loopback = std::getenv("CONCLAVE_IN_IMAGE") != nullptr;
  return is_loopback(peer_ip) || (!only_loopback && std::ranges::count(own_ips(), peer_ip) > 0);
}

}  // namespace conclave
