#include "conclave/xds/peer_sockets.h"

#include <array>

#include <arpa/inet.h>
#include <linux/tcp.h>
#include <sys/socket.h>

namespace conclave::xds {
namespace {

std::string grpc_peer_of(int socket) {
  sockaddr_in6 peer{};
  socklen_t size = sizeof(peer);
  if (::getpeername(socket, reinterpret_cast<sockaddr*>(&peer), &size) != 0) return {};
  const bool is_v6 = peer.sin6_family == AF_INET6;
  // Both families have the port at one place, and IPv4 its address where IPv6 has the flow.
  const std::string port = ":" + std::to_string(ntohs(peer.sin6_port));
  std::array<char, INET6_ADDRSTRLEN> text{};
  if (!is_v6 || IN6_IS_ADDR_V4MAPPED(&peer.sin6_addr)) {
    const auto* address = is_v6 ? &peer.sin6_addr.s6_addr32[3] : &peer.sin6_flowinfo;
    ::inet_ntop(AF_INET, address, text.data(), text.size());
    return "ipv4:" + std::string(text.data()) + port;
  }
  ::inet_ntop(AF_INET6, &peer.sin6_addr, text.data(), text.size());
  const std::string scope =
      peer.sin6_scope_id == 0 ? "" : "%25" + std::to_string(peer.sin6_scope_id);
  return "ipv6:%5B" + std::string(text.data()) + scope + "%5D" + port;
}

}  // namespace

void PeerSockets::add(int socket) {
  std::string peer = grpc_peer_of(socket);
  const std::lock_guard lock(mutex_);
  std::string& known = peers_[socket];
  if (const auto old = sockets_.find(known); old != sockets_.end() && old->second == socket) {
    sockets_.erase(old);
  }
  known = std::move(peer);
  sockets_[known] = socket;
}

std::optional<std::uint64_t> PeerSockets::received_bytes(const std::string& peer) const {
  const std::lock_guard lock(mutex_);
  const auto found = sockets_.find(peer);
  tcp_info info{};
  socklen_t size = sizeof(info);
  if (found == sockets_.end() ||
      ::getsockopt(found->second, IPPROTO_TCP, TCP_INFO, &info, &size) != 0) {
    return std::nullopt;
  }
  return info.tcpi_bytes_received;
}

}  // namespace conclave::xds
