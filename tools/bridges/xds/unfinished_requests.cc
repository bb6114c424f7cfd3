#include "conclave/xds/unfinished_requests.h"

#include <algorithm>

namespace conclave::xds {
namespace {

// Limits the work of one check(), because each connection costs a system call.
constexpr std::size_t kConnectionsPerCheck = 500;
// The overhead of HTTP/2 and TLS: per request, per request byte, and over time while idle.
constexpr std::uint64_t kFramingBytesOfRequest = 256;
constexpr std::uint64_t kRequestBytesPerFramingByte = 32;
constexpr Duration kTimePerFramingByte = std::chrono::milliseconds(4);

}  // namespace

void UnfinishedRequests::open(Instant now, const std::string& peer, std::uint64_t stream) {
  const auto [at, is_new] = connections_.try_emplace(peer);
  if (is_new) at->second = {.checked_at = now, .received_bytes = received_(peer).value_or(0)};
  at->second.streams.insert(stream);
}

void UnfinishedRequests::on_request(const std::string& peer, std::size_t bytes) {
  const auto found = connections_.find(peer);
  if (found == connections_.end()) return;
  found->second.explained_bytes +=
      bytes + bytes / kRequestBytesPerFramingByte + kFramingBytesOfRequest;
}

void UnfinishedRequests::close(const std::string& peer, std::uint64_t stream) {
  const auto found = connections_.find(peer);
  if (found == connections_.end()) return;
  found->second.streams.erase(stream);
  if (!found->second.streams.empty()) return;
  unfinished_bytes_ -= found->second.unfinished_bytes;
  connections_.erase(found);
}

void UnfinishedRequests::estimate(Instant now, const std::string& peer, Connection& connection) {
  const std::uint64_t total = std::max(received_(peer).value_or(0), connection.received_bytes);
  const std::uint64_t come =
      connection.unfinished_bytes + total - std::exchange(connection.received_bytes, total);
  const Duration passed = now - std::exchange(connection.checked_at, now);
  const std::uint64_t explained = std::exchange(connection.explained_bytes, 0) +
                                  static_cast<std::uint64_t>(passed / kTimePerFramingByte);
  unfinished_bytes_ -= std::exchange(connection.unfinished_bytes, come - std::min(come, explained));
  unfinished_bytes_ += connection.unfinished_bytes;
}

std::vector<std::uint64_t> UnfinishedRequests::check(Instant now) {
  std::vector<std::uint64_t> streams;
  const auto end = [&](Connection& connection) {
    streams.append_range(connection.streams);
    unfinished_bytes_ -= std::exchange(connection.unfinished_bytes, 0);
  };
  auto next = connections_.upper_bound(last_peer_);
  for (std::size_t left = std::min(connections_.size(), kConnectionsPerCheck); left > 0; --left) {
    if (next == connections_.end()) next = connections_.begin();
    auto& [peer, connection] = *next++;
    estimate(now, peer, connection);
    const std::uint64_t bytes_max =
        limits_.connection_bytes + limits_.stream_bytes * connection.streams.size();
    if (connection.unfinished_bytes > bytes_max) end(connection);
    last_peer_ = peer;
  }
  const auto bytes_of = [](const auto& one) { return one.second.unfinished_bytes; };
  while (unfinished_bytes_ > limits_.all_bytes) {
    end(std::ranges::max_element(connections_, {}, bytes_of)->second);
  }
  return streams;
}

}  // namespace conclave::xds
