#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <span>
#include <string>

#include "conclave/transport/direct/frames.h"
#include "conclave/transport/direct/opening.h"
#include "conclave/transport/lane_queue.h"

namespace conclave::transport {

// Carries the packets of one link, both ways, on a socket of its own.
//
// Thread-safe: whichever thread has a packet writes it, and whichever has the inbox reads. No call
// waits for the peer.
class DirectConnection {
 public:
  struct Settings {
    std::uint64_t waiting_bytes_max = 0;
    std::uint64_t packet_bytes_max = 0;
    // Neither is called once close() has returned. `deliver` gets one packet at a time, in order,
    // and may send. `broken` is called once at most, and must not call the connection.
    std::function<void(std::string packet)> deliver;
    std::function<void()> broken;
    // Called like `deliver`, when bytes have arrived that complete no packet.
    std::function<void()> progressed{};
  };
  struct KeepAlive {
    std::chrono::milliseconds ping_interval{};
    std::chrono::milliseconds ping_timeout{};
  };

  // The connection reports to `epoll`, under `number`, when on_ready() has work.
  DirectConnection(DirectSocket socket, Settings settings, std::shared_ptr<const UniqueFd> epoll,
                   std::uint64_t number);
  DirectConnection(const DirectConnection&) = delete;
  DirectConnection& operator=(const DirectConnection&) = delete;

  std::uint64_t number() const { return number_; }

  // Takes the packets up to the first for which there is no room.
  Taken send(std::span<std::string> packets);
  // Until this call, packets of the peer wait in the socket.
  void begin_reading();
  void on_ready(std::uint32_t events);
  // Pings a silent peer, and breaks if it stays silent. `passed`: since the last call.
  void check_liveness(std::chrono::milliseconds passed, const KeepAlive& keep_alive);
  // Delivers what has arrived, and closes the socket.
  void close();

 private:
  bool read_some();  // delivery_mutex_ must be held

  // mutex_ must be held for these.
  bool receive(FrameReader::Found& found);
  void send_control_frame(std::uint32_t frame);
  bool prepare_output();
  void write_some();
  void await(std::uint32_t events);
  void await_what_is_due();
  void fail();

  const Settings settings_;
  const std::shared_ptr<const UniqueFd> epoll_;
  const std::uint64_t number_;

  std::mutex delivery_mutex_;  // held from a read until its packets are delivered; taken first

  std::mutex mutex_;  // guards what follows
  DirectSocket socket_;
  FrameReader reader_;
  LaneQueue queue_;
  std::string control_frame_;  // a ping or pong that waits
  std::string output_;         // as it goes to the socket
  std::size_t sent_ = 0;       // of output_
  std::uint32_t awaited_ = 0;
  bool is_reading_ = false;
  bool is_blocked_ = false;  // something waits until on_ready() finds room in the socket
  bool is_broken_ = false;
  bool owes_frame_ = false;  // the peer has sent data since this end last sent anything
  std::chrono::milliseconds silence_{};
};

}  // namespace conclave::transport
