#include "conclave/runner/health/probe_connection.h"

#include <algorithm>
#include <cerrno>
#include <system_error>

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <poll.h>
#include <sys/socket.h>

#include "conclave/tls/tls_socket.h"

namespace conclave {
namespace {

Error probe_failure(int why) {
  if (why == ETIMEDOUT) return {Errc::io, "no connection in time"};
  return {Errc::io, std::generic_category().message(why)};
}

}  // namespace

std::string take_tls_reason() {
  const unsigned long error = ERR_peek_error();
  ERR_clear_error();
  if (ERR_SYSTEM_ERROR(error)) return probe_failure(ERR_GET_REASON(error)).message;
  const char* const why = ERR_reason_error_string(error);
  return why != nullptr ? why : "";
}

int ProbeConnection::connect(const SocketAddress& address, Instant until, bool is_half_open) const {
  const int fd = socket_->fd();
  // Delay the handshake's last ACK and send a reset first, so that the application never sees the
  // connection. MySQL blocks a host that often connects without sending anything.
  constexpr int kOff = 0;
  if (is_half_open) ::setsockopt(fd, IPPROTO_TCP, TCP_QUICKACK, &kOff, sizeof(kOff));
  if (::connect(fd, address.get(), address.size) != 0 && errno != EINPROGRESS) return errno;
  if (!wait(POLLOUT, until)) return ETIMEDOUT;
  int error = 0;
  socklen_t size = sizeof(error);
  if (::getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &size) != 0) return errno;
  // If nobody listens, Linux may pick the target's port as the source, and connect the socket to
  // itself. Only a reset frees that port for its server at once.
  const SocketAddress own = SocketAddress::of_socket(fd);
  const bool is_looped = own.port() == address.port() && own.ip() == address.ip();
  constexpr linger kReset{.l_onoff = 1, .l_linger = 0};
  if (is_half_open || is_looped) ::setsockopt(fd, SOL_SOCKET, SO_LINGER, &kReset, sizeof(kReset));
  return is_looped ? ECONNREFUSED : error;
}

bool ProbeConnection::wait(short events, Instant earlier) const {
  while (!stop_.stop_requested()) {
    const Duration left = std::min(deadline_, earlier) - BootClock::now();
    if (left.count() <= 0) break;
    const auto step = std::chrono::ceil<std::chrono::milliseconds>(
        std::min<Duration>(left, std::chrono::minutes(1)));
    pollfd sources[2] = {{socket_->fd(), events, 0}, {stopped_.fd(), POLLIN, 0}};
    if (::poll(sources, 2, static_cast<int>(step.count())) > 0 && sources[0].revents != 0) {
      return true;
    }
  }
  return false;
}

Result<void> ProbeConnection::send(std::string_view bytes) {
  while (!bytes.empty()) {
    // Ignore a closed connection here, because the peer's response may explain why it closed.
    bytes.remove_prefix(socket_->send(bytes).value_or(bytes.size()));
    if (!bytes.empty() && !wait(POLLOUT)) {
      return Error{Errc::io, "the request is not read in time"};
    }
  }
  return {};
}

Result<bool> ProbeConnection::receive(std::string& input, bool asks_for_end) {
  while (!has_ended_) {
    // Check the deadline first, because an endless response would never reach wait().
    if (stop_.stop_requested() || BootClock::now() >= deadline_) {
      return Error{Errc::io, has_received_ ? "no whole answer in time" : "no answer in time"};
    }
    char bytes[4096];
    ERR_clear_error();
    const Socket::Received received = socket_->receive(bytes);
    has_ended_ = received.is_end;
    if (received.bytes > 0) {
      input.append(bytes, received.bytes);
      has_received_ = true;
      return true;
    }
    if (has_ended_) break;
    if (asks_for_end) ::shutdown(socket_->fd(), SHUT_WR);
    wait(POLLIN);
  }
  if (has_received_) return false;
  const std::string why = take_tls_reason();
  return Error{Errc::io,
               why.empty() ? "the connection was closed without an answer" : "TLS: " + why};
}

Result<void> ProbeConnection::open(const ProbeTarget& target,
                                   const std::vector<SocketAddress>& addresses, SSL_CTX* context) {
  Result<void> done = Error{Errc::io, "the name has no address"};
  auto untried = static_cast<Duration::rep>(addresses.size());
  for (const SocketAddress& address : addresses) {
    // Split the remaining time, so that an unresponsive address leaves time for the others.
    const Instant now = BootClock::now();
    const Instant until = now + (deadline_ - now) / untried--;
    const int fd = ::socket(address.family(), SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0) {
      done = probe_failure(errno);
      continue;
    }
    SSL* const ssl = context != nullptr ? SSL_new(context) : nullptr;
    socket_ = context != nullptr ? std::make_unique<tls::TlsSocket>(fd, tls::Ssl(ssl))
                                 : std::make_unique<Socket>(fd);
    connect_error_ = connect(address, until, target.protocol == ProbeTarget::Protocol::tcp);
    if (connect_error_ == 0) return context != nullptr ? shake_hands(target, ssl) : Result<void>();
    done = Error{Errc::unavailable, probe_failure(connect_error_).message};
  }
  return done;
}

Result<void> ProbeConnection::shake_hands(const ProbeTarget& target, SSL* ssl) const {
  CONCLAVE_CHECK(ssl != nullptr && SSL_set_fd(ssl, socket_->fd()) == 1,
                 "OpenSSL takes no connection");
  const std::string& name = target.server_name.empty() ? target.host : target.server_name;
  if (X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), name.c_str()) != 1 &&
      (SSL_set1_host(ssl, name.c_str()) != 1 || SSL_set_tlsext_host_name(ssl, name.c_str()) != 1)) {
    return Error{Errc::io, "TLS: " + name + " is no name of a server"};
  }
  if (target.protocol == ProbeTarget::Protocol::grpc) {
    constexpr unsigned char kHttp2[] = {2, 'h', '2'};
    SSL_set_alpn_protos(ssl, kHttp2, sizeof(kHttp2));
  }
  for (;;) {
    ERR_clear_error();
    const int state = SSL_get_error(ssl, SSL_connect(ssl));
    if (state == SSL_ERROR_NONE) return {};
    if (state != SSL_ERROR_WANT_READ && state != SSL_ERROR_WANT_WRITE) {
      const long fault = target.trusts_any ? X509_V_OK : SSL_get_verify_result(ssl);
      const std::string why =
          fault != X509_V_OK ? X509_verify_cert_error_string(fault) : take_tls_reason();
      return Error{Errc::io, "TLS: " + (why.empty() ? "the connection was closed" : why)};
    }
    if (!wait(state == SSL_ERROR_WANT_READ ? POLLIN : POLLOUT)) {
      return Error{Errc::io, "no TLS handshake in time"};
    }
  }
}

}  // namespace conclave
