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

// Finds the connections for which gRPC has buffered too many bytes of incomplete requests.
//
// gRPC checks a request's size only after it has received all of it, up to 4 GiB, and does not
// report how much it has buffered. So this class estimates the amount: the bytes received on a
// connection, minus its complete requests and an allowance for framing and pings. The class is pure
// and not thread-safe.
class UnfinishedRequests {
 public:
  struct Limits {
    // The limit per connection. It is above the limit on a request's size, so that a slightly
    // oversized request gets gRPC's own error.
    std::uint64_t connection_bytes = std::uint64_t{16} << 20;
    // The extra allowance per stream, because a proxy may multiplex many clients on one connection.
    std::uint64_t stream_bytes = std::uint64_t{256} << 10;
    std::uint64_t all_bytes = std::uint64_t{256} << 20;
  };
  // Returns the total number of bytes received from a peer, or nullopt if that is unknown.
  using Received = std::function<std::optional<std::uint64_t>(const std::string& peer)>;

  UnfinishedRequests(Limits limits, Received received)
      : limits_(limits), received_(std::move(received)) {}

  void open(Instant now, const std::string& peer, std::uint64_t stream);
  // on_request() and close() ignore a peer that has no open stream.
  void on_request(const std::string& peer, std::size_t bytes);
  void close(const std::string& peer, std::uint64_t stream);

  // Checks the next few hundred connections, and returns the streams that must be terminated.
  std::vector<std::uint64_t> check(Instant now);

 private:
  struct Connection {
    std::set<std::uint64_t> streams{};
    Instant checked_at{};
    std::uint64_t received_bytes = 0;   // the total bytes received by `checked_at`
    std::uint64_t explained_bytes = 0;  // the size of the requests completed since `checked_at`
    std::uint64_t unfinished_bytes = 0;
  };

  void estimate(Instant now, const std::string& peer, Connection& connection);

  Limits limits_;
  Received received_;
  std::map<std::string, Connection> connections_;
  std::string last_peer_;  // the peer that check() examined last
  std::uint64_t unfinished_bytes_ = 0;
};

}  // namespace conclave::xds
