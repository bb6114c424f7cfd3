#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include <boost/asio/io_context.hpp>
#include <boost/asio/posix/basic_stream_descriptor.hpp>
#include <boost/asio/steady_timer.hpp>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <sys/socket.h>

#include "conclave/base/os/socket.h"
#include "conclave/base/os/this_machine.h"
#include "conclave/http/request_reader.h"
#include "conclave/http/server.h"
#include "conclave/tls/server_context.h"
#include "conclave/tls/tls_socket.h"

namespace conclave::http {

namespace asio = boost::asio;
using Descriptor = asio::posix::basic_stream_descriptor<asio::io_context::executor_type>;
using Steady = std::chrono::steady_clock;
using Timer =
    asio::basic_waitable_timer<Steady, asio::wait_traits<Steady>, asio::io_context::executor_type>;

// After reading or writing this many bytes on one connection, the server turns to the others.
constexpr std::size_t kTurnBytes = std::size_t{64} << 10;

// Why this server has ended a connection.
enum class Cause : std::uint8_t {
  slow_request,
  unread_response,
  connections,
  memory,
  handshake,
  error
};
constexpr std::array<std::string_view, 6> kCauses = {"slow_request", "unread_answer", "connections",
                                                     "memory",       "handshake",     "error"};

// The server's state for one client connection. Only server.cc includes this header.
struct Connection : std::enable_shared_from_this<Connection> {
  enum class State : std::uint8_t { handshake, idle, reading, waiting, writing, lingering, closed };

  // Takes ownership of `fd`. `context` is nullptr if the server does not use TLS.
  Connection(asio::io_context& io, int fd, tls::ServerContext* context, const Limits& limits)
      : peer_ip(peer_ip_of(fd)),
        events(io),
        timer(io),
        reader(limits.head_bytes_max, limits.body_bytes_max) {
    if (context != nullptr) {
      tls::Ssl accepted = context->accept(fd);
      ssl = accepted.get();
      // Turn ALPN off, so that clients use HTTP/1.1. The TLS context would negotiate HTTP/2.
      SSL_CTX_set_alpn_select_cb(SSL_get_SSL_CTX(ssl), nullptr, nullptr);
      socket = std::make_unique<tls::TlsSocket>(fd, std::move(accepted));
      state = State::handshake;
    } else {
      socket = std::make_unique<Socket>(fd);
    }
    // Without this limit, the kernel would buffer megabytes for a client that does not read.
    const int unsent_max = 2 * kTurnBytes;
    ::setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &unsent_max, sizeof(unsent_max));
  }

  // Advances the TLS handshake, and returns the result of SSL_get_error().
  int continue_handshake() const {
    ERR_clear_error();
    return SSL_get_error(ssl, SSL_do_handshake(ssl));
  }

  // Makes close() send a TCP reset, so that the kernel drops the data buffered for this client.
  void reset_on_close() const {
    const linger none{1, 0};
    ::setsockopt(socket->fd(), SOL_SOCKET, SO_LINGER, &none, sizeof(none));
  }

  void clear_timer() {
    ++timer_epoch;
    timer.cancel();
  }

  // Fills `unsent` with the next bytes of `body`. Returns true once the whole body has been taken.
  bool take_from_body() {
    const auto& pieces = body->pieces();
    while (piece < pieces.size() && unsent.size() < kTurnBytes) {
      const std::string_view part = pieces[piece].substr(chunk_offset, kTurnBytes - unsent.size());
      unsent += part;
      chunk_offset += part.size();
      if (chunk_offset == pieces[piece].size()) {
        ++piece;
        chunk_offset = 0;
      }
    }
    return piece == pieces.size();
  }

  std::unique_ptr<Socket> socket;
  // Tells whether the client's certificate is revoked. It may be null; destroy it before `socket`.
  std::unique_ptr<tls::RevocationGate::Pass> pass;
  std::string peer_ip;
  SSL* ssl = nullptr;  // the TLS state, which `socket` owns, or nullptr without TLS
  Descriptor events;   // waits for I/O on the file descriptor that `socket` owns
  Timer timer;
  RequestReader reader;
  State state = State::reading;
  // Incrementing an epoch cancels the pending wait or timer, even if its handler is already queued.
  std::uint64_t wait_epoch = 0;
  std::uint64_t timer_epoch = 0;
  Steady::time_point progress_at = Steady::now();
  std::size_t charged_bytes = 0;  // how many bytes in `reader` count toward the memory limit

  std::uint64_t request = 0;
  Framing framing;
  std::function<void()> expired;
  std::function<void()> gone;
  std::function<void()> half_closed;

  std::string unsent;  // the bytes to write next; TLS needs the same bytes after a short write
  std::shared_ptr<const Body> body;
  std::size_t piece = 0;
  std::size_t chunk_offset = 0;
};

}  // namespace conclave::http
