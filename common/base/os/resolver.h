#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include <sys/socket.h>

#include "conclave/base/result.h"

namespace conclave {

struct SocketAddress {
  sockaddr_storage storage{};
  socklen_t size = 0;

  // The address to which a socket is bound.
  static SocketAddress of_socket(int fd);
  std::string ip() const;  // "10.0.0.7" or "fe80::1%eth0"; empty if there is no address
  std::uint16_t port() const;
  int family() const { return storage.ss_family; }
  const sockaddr* get() const { return reinterpret_cast<const sockaddr*>(&storage); }
};

// The addresses of a host, at least one, in the order in which to try them. `flags` are those of
// getaddrinfo(3), such as AI_PASSIVE. Without AI_NUMERICHOST it may block for as long as the name
// servers take. Errors, in the system's words: not_found: there is no such name; io: the question
// got no answer.
Result<std::vector<SocketAddress>> resolve_host(const std::string& host, std::uint16_t port,
                                                int flags = 0);

struct InterfaceAddress {
  SocketAddress address{};
  bool is_up = false;  // whether the address's interface is up
  bool is_on_loopback = false;
};

// The IPv4 and IPv6 addresses of this host. Errors: io.
Result<std::vector<InterfaceAddress>> interface_addresses();

// As resolve_host(), but does not ask the name servers for IPv6 addresses.
Result<std::vector<SocketAddress>> resolve_ipv4_host(const std::string& host, std::uint16_t port,
                                                     int flags);

}  // namespace conclave
