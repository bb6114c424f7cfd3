#pragma once

#include <cstdint>
#include <string>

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

  // Starts a lookup, unless the last one began within `pause`, or within 2 s and still runs.
  void refresh(Duration pause = {});
  bool is_looking_up() const { return lookups_.is_busy(); }
  // Returns the target. A failed lookup keeps the last known addresses. Errors: unavailable.
  const Result<std::string>& get();

 private:
  std::string host_;
  bool is_left_to_grpc_;
  Result<std::string> target_;
  HostLookups lookups_;
  Instant asked_at_ = Instant::min();
};

}  // namespace conclave
