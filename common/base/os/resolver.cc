#include "conclave/base/os/resolver.h"

#include <algorithm>
#include <cstring>
#include <memory>

#include <netdb.h>

namespace conclave {

Result<std::vector<SocketAddress>> resolve_host(const std::string& host, std::uint16_t port,
                                                int flags) {
  addrinfo hints{};
  // Without a type, each address would come once for each protocol.
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = flags | AI_NUMERICSERV;
  addrinfo* found = nullptr;
  const int error = ::getaddrinfo(host.c_str(), std::to_string(port).c_str(), &hints, &found);
  if (error != 0) {
    // A name that exists without an address is an answer, too.
    const bool is_answer = error == EAI_NONAME || error == EAI_NODATA;
    return Error{is_answer ? Errc::not_found : Errc::io, ::gai_strerror(error)};
  }
  const std::unique_ptr<addrinfo, void (*)(addrinfo*)> all(found, ::freeaddrinfo);
  std::vector<SocketAddress> addresses;
  for (const addrinfo* one = all.get(); one != nullptr; one = one->ai_next) {
    // Two lines of /etc/hosts may name one address, and it can be bound only once.
    const auto is_same = [one](const SocketAddress& other) {
      return other.size == one->ai_addrlen &&
             std::memcmp(other.get(), one->ai_addr, other.size) == 0;
    };
    if (std::ranges::any_of(addresses, is_same)) continue;
    SocketAddress& address = addresses.emplace_back();
    address.size = one->ai_addrlen;
    std::memcpy(&address.storage, one->ai_addr, one->ai_addrlen);
  }
  return addresses;
}

}  // namespace conclave
