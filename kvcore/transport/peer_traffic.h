#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>

#include "conclave/base/metrics.h"

namespace conclave::transport {

// Counts the traffic between this member and a peer since this member first knew the peer.
// Thread-safe.
struct PeerTraffic {
  std::atomic<std::uint64_t> sent_bytes{0};  // of packets and snapshots
  std::atomic<std::uint64_t> received_bytes{0};
  std::atomic<std::uint64_t> send_failures{0};  // packets that no link took
  // A piece of a snapshot or of a bulk packet has arrived. The reader clears this flag.
  mutable std::atomic<bool> has_bulk_bytes{false};
  // Round trips, measured every few seconds on the link that this member has dialled.
  DurationHistogram round_trips{std::chrono::microseconds(100), 16};
};

}  // namespace conclave::transport
