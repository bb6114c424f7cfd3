#pragma once

#include <cstdint>
#include <string>

#include "conclave/base/os/host_lookups.h"

namespace conclave {

// What to give gRPC as the target of a channel to a host. gRPC's own resolver ignores nsswitch.conf
// and may wait for name servers that the system's does not need. Its other resolver can only be
// chosen for a whole process, and lets one lookup hold up others. So gRPC gets addresses instead.
// No method blocks. Not thread-safe.
class DialTarget {
 public:
  DialTarget(std::string host, std::uint16_t port);

  // The target with which gRPC looks the host up itself. It is used for an address, and if the user
  // has set GRPC_DNS_RESOLVER.
  static std::string by_name(const std::string& host, std::uint16_t port);

  // Starts a lookup, unless the last one began within `pause`, or within 2 s and still runs.
  void refresh(Duration pause = {});
  bool is_looking_up() const { return lookups_.is_busy(); }
  // The last known addresses outlast a lookup that fails. Errors: unavailable.
  const Result<std::string>& get();

 private:
  std::string host_;
  bool is_left_to_grpc_;
  Result<std::string> target_;
  HostLookups lookups_;
  Instant asked_at_ = Instant::min();
};

}  // namespace conclave
