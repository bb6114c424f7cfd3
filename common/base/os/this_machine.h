#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "conclave/base/result.h"

namespace conclave {

// True for "localhost" and for the addresses that no other machine can reach.
bool is_loopback(const std::string& host);

// The IP addresses of this machine's interfaces that are up. Empty if the system does not tell.
std::vector<std::string> own_ips();

// The IP address from which this machine would reach `host`. Sends no packet, but may block on a DNS
// lookup. Errors: those of resolve_host(); io if no route leads there.
Result<std::string> own_ip_toward(const std::string& host, std::uint16_t port);

// The IP address of the other end of a TCP connection. Empty if that end has left already.
std::string peer_ip_of(int fd);

// Whether a result of peer_ip_of() is this machine's. Unless it is a loopback address, this asks
// the kernel for all interfaces.
bool is_this_machine(const std::string& peer_ip);

}  // namespace conclave
