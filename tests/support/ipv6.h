#pragma once

#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

namespace conclave::test {

// Asks the kernel itself, so that a fault of the code under test is not taken for a lack of IPv6.
inline bool has_ipv6_loopback() {
  const int socket = ::socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (socket < 0) return false;
  sockaddr_in6 address{};
  address.sin6_family = AF_INET6;
  address.sin6_addr = in6addr_loopback;
  const bool binds = ::bind(socket, reinterpret_cast<sockaddr*>(&address), sizeof(address)) == 0;
  ::close(socket);
  return binds;
}

}  // namespace conclave::test
