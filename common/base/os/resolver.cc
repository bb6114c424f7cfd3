#include "conclave/base/os/resolver.h"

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
    return Error{error == EAI_NONAME ? Errc::not_found : Errc::io, ::gai_strerror(error)};
  }
  const std::unique_ptr<addrinfo, void (*)(addrinfo*)> all(found, ::freeaddrinfo);
  std::vector<SocketAddress> addresses;
  for (const addrinfo* one = all.get(); one != nullptr; one = one->ai_next) {
    SocketAddress& address = addresses.emplace_back();
    address.size = one->ai_addrlen;
    std::memcpy(&address.storage, one->ai_addr, one->ai_addrlen);
  }
  return addresses;
}

}  // namespace conclave
