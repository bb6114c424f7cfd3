#pragma once

#include <string>
#include <vector>

#include "conclave/base/result.h"

namespace conclave {

// True for "localhost" and for the addresses that no other host can reach.
bool is_loopback(const std::string& host);

// The IP addresses of this host's interfaces that are up. Empty if the system does not tell.
std::vector<std::string> own_ips();

// Completes ":PORT" with this host's address on the route to the first of `endpoints` that is not
// reached over loopback. Returns any other text unchanged. Sends no packet, but may block on DNS.
// Errors: invalid_argument if all endpoints are local; unavailable if no route leads to any.
Result<std::string> with_own_host(const std::string& address,
                                  const std::vector<std::string>& endpoints);

// The IP address of the other end of a TCP connection. Empty if that end has left already.
std::string peer_ip_of(int fd);

// Whether a result of peer_ip_of() is an address of this host. Except for a loopback address, the
// check asks the kernel for all interfaces.
bool is_this_machine(const std::string& peer_ip);

}  // namespace conclave
