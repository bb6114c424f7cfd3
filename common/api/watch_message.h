#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "conclave/api/rpc.pb.h"

namespace conclave::api {

// A WatchResponse on its way to a client, already encoded: `body` is everything but the watch id,
// so that watchers with equal responses share one encoding.
//
// Protocol Buffers accepts fields in any order, so encoded_id() followed by the body is a complete
// WatchResponse.
struct WatchMessage {
  std::int64_t watch_id = 0;
  std::shared_ptr<const std::string> body;  // never null once it is sent

  // The encoded watch id, to be sent before the body; empty for watch id 0.
  std::string encoded_id() const;
  // The message as an object, for callers that do not send bytes.
  etcdserverpb::WatchResponse decode() const;
};

// The memory of a watcher with this range, about. The core has the keys twice.
constexpr std::uint64_t watcher_bytes(std::size_t key_bytes) {
  return 512 + 2 * key_bytes;
}

// The responses that one stream gets at a time.
struct WatchBatch {
  std::vector<WatchMessage> messages;  // in the order of the wire
  // How many of the stream's requests the core has handled since it last reported any. The front
  // uses this for flow control.
  int requests_taken = 0;
  // The memory that the core now holds for the stream: its watchers, and responses that wait for
  // the next round. The front charges it to the client.
  std::uint64_t held_bytes = 0;
};

}  // namespace conclave::api
