#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include <boost/asio/io_context.hpp>
#include <boost/asio/posix/basic_stream_descriptor.hpp>
#include <boost/asio/steady_timer.hpp>
#include <openssl/ssl.h>

#include "conclave/base/os/socket.h"
#include "conclave/http/request_reader.h"
#include "conclave/http/server.h"

namespace conclave::http::detail {

namespace asio = boost::asio;
using Descriptor = asio::posix::basic_stream_descriptor<asio::io_context::executor_type>;
using Steady = std::chrono::steady_clock;
using Timer =
    asio::basic_waitable_timer<Steady, asio::wait_traits<Steady>, asio::io_context::executor_type>;

// What the server's loop (loop.cc) keeps for one client.
struct Connection : std::enable_shared_from_this<Connection> {
  enum class State : std::uint8_t { handshake, idle, reading, waiting, writing, lingering, closed };

  Connection(asio::io_context& io, const Limits& limits)
      : events(io), timer(io), reader(limits.head_bytes_max, limits.body_bytes_max) {}

  std::unique_ptr<Socket> socket;
  std::string peer_ip;
  SSL* ssl = nullptr;  // belongs to `socket`
  Descriptor events;   // borrows the descriptor of `socket`
  Timer timer;
  RequestReader reader;
  State state = State::reading;
  // Waits and timers of an earlier epoch have no effect, even if they were due already.
  std::uint64_t wait_epoch = 0;
  std::uint64_t timer_epoch = 0;
  Steady::time_point progress_at = Steady::now();
  std::size_t charged_bytes = 0;  // of `reader`

  std::uint64_t request = 0;
  Framing framing;
  std::function<void()> expired;
  std::function<void()> gone;
  std::function<void()> half_closed;

  std::string unsent;  // TLS must be offered the same bytes again
  std::shared_ptr<const Body> body;
  std::size_t piece = 0;
  std::size_t piece_offset = 0;
};

}  // namespace conclave::http::detail
