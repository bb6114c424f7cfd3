#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "conclave/base/bytes.h"

namespace conclave::transport {

// On a direct connection, each packet is preceded by its length as a 32-bit little-endian integer.
// These two reserved lengths denote control frames, which have no packet.
inline constexpr std::uint32_t kPingFrame = 0xffffffff;  // asks the peer to reply with any frame
inline constexpr std::uint32_t kPongFrame = 0xfffffffe;

inline void append_frame(std::string& bytes, std::string_view packet) {
  append_le(bytes, static_cast<std::uint32_t>(packet.size()));
  bytes += packet;
}

// Splits a byte stream into frames. The bytes may arrive in chunks of any size.
class FrameReader {
 public:
  struct Found {
    std::vector<std::string> packets;
    bool has_ping = false;
    bool has_data = false;  // true if at least a part of a packet has arrived
  };

  explicit FrameReader(std::uint64_t packet_bytes_max) : packet_bytes_max_(packet_bytes_max) {}

  // Adds the completed frames to `found`. Returns false if a packet is too long; then stop reading.
  bool add(std::string_view bytes, Found& found) {
    while (true) {
      const std::size_t wanted = length_.value_or(sizeof(std::uint32_t));
      const std::size_t taken = std::min(bytes.size(), wanted - part_.size());
      part_ += bytes.substr(0, taken);
      bytes.remove_prefix(taken);
      found.has_data = found.has_data || length_.has_value();
      if (part_.size() < wanted) return true;
      if (length_) {
        found.packets.push_back(std::exchange(part_, {}));
        length_.reset();
      } else if (!begin_frame(found)) {
        return false;
      }
    }
  }

 private:
  bool begin_frame(Found& found) {
    const std::uint32_t length = ByteReader(part_).le<std::uint32_t>().value_or(0);
    part_.clear();
    found.has_ping = found.has_ping || length == kPingFrame;
    if (length >= kPongFrame) return true;
    if (length > packet_bytes_max_) return false;
    length_ = length;
    part_.reserve(length);
    return true;
  }

  const std::uint64_t packet_bytes_max_;
  std::optional<std::size_t> length_;  // the length of the incoming packet, once it is known
  std::string part_;                   // the bytes received so far of a packet or its length
};

}  // namespace conclave::transport
