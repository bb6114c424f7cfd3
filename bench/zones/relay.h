#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>

#include "conclave/base/os/unique_fd.h"
#include "conclave/bench/zones/delay_thread.h"

namespace conclave::bench {

// Makes a TCP port on loopback look as if it were on a distant machine: it passes the bytes on
// after half a round trip, in each direction. Making a connection is not delayed.
class Relay {
 public:
  explicit Relay(std::chrono::microseconds round_trip) : thread_(round_trip / 2) {}

  // Returns a new port that leads to `port`, which need not be open yet.
  std::uint16_t distant_port(std::uint16_t port);
  // How many pieces have passed so far. Messages that were sent together are one piece.
  std::uint64_t messages() const { return messages_; }
  // Sends a byte to and fro, and returns the median time. Blocks for 100 round trips.
  double measure_round_trip_us();

 private:
  using Socket = std::shared_ptr<UniqueFd>;

  void pass_on(const Socket& from, const Socket& to);

  std::atomic<std::uint64_t> messages_ = 0;
  DelayThread thread_;
};

}  // namespace conclave::bench
