#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <span>
#include <string>
#include <utility>
#include <vector>

namespace conclave::transport {

// How many of several packets a lane has taken.
struct Taken {
  std::size_t packets = 0;
  std::uint64_t bytes = 0;
};

// The packets that wait on a lane, in order and bounded in bytes. Packets that were taken count
// until they are written. Not thread-safe.
class LaneQueue {
 public:
  explicit LaneQueue(std::uint64_t bytes_max) : bytes_max_(bytes_max) {}

  // Returns false if too much waits already; the packet then stays unchanged. An idle lane
  // takes a packet of any size, since no later entry of the log can pass one that is never sent.
  bool push(std::string& packet) {
    const std::uint64_t cost = cost_of(packet);
    const std::uint64_t held_bytes = waiting_bytes_ + taken_bytes_;
    if (held_bytes > 0 && held_bytes + cost > bytes_max_) return false;
    waiting_bytes_ += cost;
    packets_.push_back(std::move(packet));
    return true;
  }

  // Takes the packets up to the first for which there is no room.
  Taken push_all(std::span<std::string> packets) {
    Taken taken;
    for (std::string& packet : packets) {
      const std::size_t bytes = packet.size();
      if (!push(packet)) break;
      taken = {taken.packets + 1, taken.bytes + bytes};
    }
    return taken;
  }

  // The packets of the next write: at least one, if there is any, and no more than fit into
  // `batch_bytes_max`. Counts the packets taken before as written.
  std::vector<std::string> take(std::uint64_t batch_bytes_max) {
    std::vector<std::string> batch;
    taken_bytes_ = 0;
    while (!packets_.empty()) {
      const std::uint64_t cost = cost_of(packets_.front());
      if (!batch.empty() && taken_bytes_ + cost > batch_bytes_max) break;
      waiting_bytes_ -= cost;
      taken_bytes_ += cost;
      batch.push_back(std::move(packets_.front()));
      packets_.pop_front();
    }
    return batch;
  }

  // Drops all packets, and no longer counts those that were taken.
  void clear() {
    packets_.clear();
    waiting_bytes_ = taken_bytes_ = 0;
  }

  bool empty() const { return packets_.empty(); }

 private:
  // Each packet has a memory overhead, which matters when packets are small.
  static constexpr std::uint64_t kPacketOverheadBytes = 64;
  static std::uint64_t cost_of(const std::string& packet) {
    return packet.size() + kPacketOverheadBytes;
  }

  const std::uint64_t bytes_max_;
  std::deque<std::string> packets_;
  std::uint64_t waiting_bytes_ = 0;
  std::uint64_t taken_bytes_ = 0;
};

}  // namespace conclave::transport
