#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "conclave/base/os/host_lookups.h"

namespace conclave {

// Resolves a host name into a gRPC target that lists its addresses. gRPC's default resolver ignores
// nsswitch.conf, and may wait for name servers needlessly. Its other resolver can only be chosen
// for a whole process, and lets one lookup block others. So we resolve the name ourselves.
// No method blocks. Not thread-safe.
class DialTarget {
 public:
  DialTarget(std::string host, std::uint16_t port);

  // The target with which gRPC looks the host up itself. It is used for an address, and if the user
  // has set GRPC_DNS_RESOLVER.
  static std::string by_name(const std::string& host, std::uint16_t port);

  bool is_name() const { return is_name_; }  // false for an address or a local socket
  // Starts a lookup, unless the last lookup began within `pause`, or began within 2 s and still
  // runs. If gRPC resolves the name itself, the lookup starts only with `needs_ips`.
  void refresh(Duration pause = {}, bool needs_ips = false);
  bool is_looking_up() const { return lookups_.is_busy(); }
  // Returns the target. A failed lookup keeps the last known addresses. Errors: unavailable.
  const Result<std::string>& get();
  // The last known addresses, as of the latest get().
  const std::vector<std::string>& ips() const { return ips_; }

 private:
  std::string host_;
  bool is_name_;
  bool is_left_to_grpc_;
  Result<std::string> target_;
  std::vector<std::string> ips_;
  HostLookups lookups_;
  Instant asked_at_ = Instant::min();
};

// gRPC always connects to the first address that accepts, even if the member there has no leader.
// This function rotates through the addresses instead, and returns the next to try, or "" if there
// are fewer than two. The order of `ips` does not matter, because name servers shuffle their
// responses.
std::string address_in_turn(std::vector<std::string> ips, std::uint64_t turn);

}  // namespace conclave
