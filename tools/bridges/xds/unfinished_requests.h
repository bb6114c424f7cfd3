#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "conclave/base/clock.h"

namespace conclave::xds {

// Finds the connections for which gRPC holds too much of requests that have not come whole.
//
// gRPC looks at the size of a request only when it has all of it, up to 4 GiB, and does not tell
// what it holds. So this is estimated: what a connection has received, less its whole requests and
// an allowance for frames and pings.
//
// Pure. Not thread-safe.
class UnfinishedRequests {
 public:
  struct Limits {
    // Above the largest request: one that is a little too large gets gRPC's exact error.
    std::uint64_t connection_bytes = std::uint64_t{16} << 20;
    // Added for each of its streams, since a proxy may bring many clients on one connection.
    std::uint64_t stream_bytes = std::uint64_t{256} << 10;
    std::uint64_t all_bytes = std::uint64_t{256} << 20;
  };
  // All that has ever come from a peer's connection; nullopt: unknown.
  using Received = std::function<std::optional<std::uint64_t>(const std::string& peer)>;

  UnfinishedRequests(Limits limits, Received received)
      : limits_(limits), received_(std::move(received)) {}

  void open(Instant now, const std::string& peer, std::uint64_t stream);
  // These two ignore a peer without an open stream.
  void on_request(const std::string& peer, std::size_t bytes);
  void close(const std::string& peer, std::uint64_t stream);

  // Looks at the next few hundred connections, and returns the streams that have to be ended.
  std::vector<std::uint64_t> check(Instant now);

 private:
  struct Connection {
    std::set<std::uint64_t> streams{};
    Instant checked_at{};
    std::uint64_t received_bytes = 0;   // at that time
    std::uint64_t explained_bytes = 0;  // since then
    std::uint64_t unfinished_bytes = 0;
  };

  void estimate(Instant now, const std::string& peer, Connection& connection);

  Limits limits_;
  Received received_;
  std::map<std::string, Connection> connections_;
  std::string last_peer_;  // that was looked at
  std::uint64_t unfinished_bytes_ = 0;
};

}  // namespace conclave::xds
