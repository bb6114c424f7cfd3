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
  bool is_up = false;  // its interface
};

// The IPv4 and IPv6 addresses of this machine. Errors: io.
Result<std::vector<InterfaceAddress>> interface_addresses();

}  // namespace conclave
