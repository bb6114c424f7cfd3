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

// Carries one link's packets in both directions on a dedicated socket, bypassing gRPC. This class
// is thread-safe: the sending thread writes to the socket, and the thread that serves the Inbox
// reads from it. No method waits for the peer.
class DirectConnection {
 public:
  struct Settings {
    std::uint64_t waiting_bytes_max = 0;
    std::uint64_t packet_bytes_max = 0;
    // `deliver` receives one packet at a time, in order, and may call send(). `broken` is called at
    // most once, and must not call this connection. Neither is called after close() returns.
    std::function<void(std::string packet)> deliver;
    std::function<void()> broken;
    // Called under the same rules as `deliver`, when only a part of a packet has arrived.
    std::function<void()> progressed{};
  };
  struct KeepAlive {
    std::chrono::milliseconds ping_interval{};
    std::chrono::milliseconds ping_timeout{};
  };

  // Registers the socket in `epoll` with the tag `number`. Call on_ready() for its events.
  DirectConnection(DirectSocket socket, Settings settings, std::shared_ptr<const UniqueFd> epoll,
                   std::uint64_t number);
  DirectConnection(const DirectConnection&) = delete;
  DirectConnection& operator=(const DirectConnection&) = delete;

  std::uint64_t number() const { return number_; }

  // Sends or queues the packets in order, and stops at the first packet that does not fit.
  Taken send(std::span<std::string> packets);
  // Starts delivering packets. Until this call, the peer's packets wait in the socket.
  void begin_reading();
  void on_ready(std::uint32_t events);
  // Pings a silent peer, and fails if it stays silent. `passed` is the time since the last call.
  void check_liveness(std::chrono::milliseconds passed, const KeepAlive& keep_alive);
  // Delivers the packets that have already arrived, and closes the socket.
  void close();

 private:
  bool read_some();  // delivery_mutex_ must be held

  // The caller of the following functions must hold mutex_.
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

  std::mutex delivery_mutex_;  // held while reading and delivering; lock it before mutex_

  std::mutex mutex_;  // guards all fields below
  DirectSocket socket_;
  FrameReader reader_;
  LaneQueue queue_;
  std::string control_frame_;  // a ping or pong that is waiting to be sent
  std::string output_;         // the bytes for the socket, already encrypted if TLS is on
  std::size_t sent_ = 0;       // the number of bytes of output_ that have been sent
  std::uint32_t awaited_ = 0;
  bool is_reading_ = false;
  bool is_blocked_ = false;  // true if output must wait until the socket is writable
  bool is_broken_ = false;
  bool owes_frame_ = false;  // true if the peer has sent data since this end last sent anything
  std::chrono::milliseconds silence_{};
};

}  // namespace conclave::transport
