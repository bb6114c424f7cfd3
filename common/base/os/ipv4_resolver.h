#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "conclave/base/os/resolver.h"

namespace conclave {

// As resolve_host(), but does not ask the name servers for IPv6 addresses.
Result<std::vector<SocketAddress>> resolve_ipv4_host(const std::string& host, std::uint16_t port,
                                                     int flags);

}  // namespace conclave
