#pragma once

#include <cstdint>
#include <mutex>
#include <optional>
#include <string>
#include <unordered_map>

namespace conclave::xds {

// Finds the socket of a call by gRPC's name for its peer, such as "ipv4:10.0.0.7:4711".
//
// Caveat: gRPC does not tell when it closes a socket. Ask only about peers with an open call.
// Thread-safe.
class PeerSockets {
 public:
  // Before gRPC gets it.
  void add(int socket);
  // All that the system has received on it; nullopt: the peer is unknown.
  std::optional<std::uint64_t> received_bytes(const std::string& peer) const;

 private:
  mutable std::mutex mutex_;
  std::unordered_map<std::string, int> sockets_;
  std::unordered_map<int, std::string> peers_;  // tells what to forget when a number is used again
};

}  // namespace conclave::xds
