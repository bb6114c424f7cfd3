#pragma once

#include <set>
#include <string>
#include <vector>

#include "conclave/runner/health/check_options.h"

namespace conclave::runner {

// What this machine knows about an address that has not accepted a TCP connection.
struct PortFacts {
  std::vector<std::string> ips{};  // several if the address has a host name
  bool is_own = false;
  // The addresses at which servers on this machine have bound the same port.
  std::vector<std::string> tcp{};
  std::vector<std::string> udp{};
};

// Decides whether an instance that has never accepted a TCP connection is up nevertheless, because
// it speaks UDP, or because its machine is behind NAT and cannot reach its own address. Pure.
class UnreachedPort {
 public:
  enum class Verdict { down, up, presumed_up };
  // `error` is the errno of the latest attempt to connect.
  Verdict judge(int error, const PortFacts& port);

 private:
  int timeouts_ = 0;  // the number of consecutive timeouts
  bool has_refused_ = false;
};

struct BoundSocket {
  std::string ip{};
  std::uint16_t port = 0;
  std::string inode{};
};
// Returns the sockets of this machine's servers. The `protocol` is "tcp" or "udp".
std::vector<BoundSocket> bound_sockets(const std::string& protocol);
// Identifies the TCP sockets of this machine that listen for `address`. A restart replaces them.
std::set<std::string> listeners_at(const std::string& address);

// Returns the default health check of an instance. It passes if `address`, which must be valid,
// accepts a TCP connection. Before the first connection, UnreachedPort may also pass it.
Result<CheckRun> prepare_address_check(const std::string& address, Duration timeout);

}  // namespace conclave::runner
