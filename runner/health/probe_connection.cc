#include "conclave/runner/health/probe_connection.h"

#include <algorithm>
#include <cerrno>
#include <system_error>

#include <netdb.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <poll.h>
#include <sys/socket.h>

#include "conclave/tls/tls_socket.h"

namespace conclave {
namespace {

Error probe_failure(int why) {
  return {Errc::io, std::generic_category().message(why)};
}

// Empty if OpenSSL has none.
std::string tls_reason() {
  const unsigned long error = ERR_peek_error();
  ERR_clear_error();
  if (ERR_SYSTEM_ERROR(error)) return probe_failure(ERR_GET_REASON(error)).message;
  const char* const why = ERR_reason_error_string(error);
  return why != nullptr ? why : "";
}

Result<void> connect_by(int fd, const SocketAddress& address, const ProbeDeadline& deadline,
                        Instant until) {
  if (::connect(fd, address.get(), address.size) == 0) return {};
  if (errno != EINPROGRESS) return probe_failure(errno);
  if (!deadline.wait(fd, POLLOUT, until)) return Error{Errc::io, "no connection in time"};
  int error = 0;
  socklen_t size = sizeof(error);
  if (::getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &size) != 0) error = errno;
  if (error != 0) return probe_failure(error);
  return {};
}

}  // namespace

bool ProbeDeadline::wait(int fd, short events, Instant earlier) const {
  while (!stop_.stop_requested()) {
    const Duration left = std::min(at_, earlier) - BootClock::now();
    if (left.count() <= 0) break;
    const auto step = std::chrono::ceil<std::chrono::milliseconds>(
        std::min<Duration>(left, std::chrono::minutes(1)));
    pollfd sources[2] = {{fd, events, 0}, {stopped_.fd(), POLLIN, 0}};
    if (::poll(sources, 2, static_cast<int>(step.count())) > 0 && sources[0].revents != 0) {
      return true;
    }
  }
  return false;
}

Result<void> ProbeConnection::send(std::string_view bytes) {
  while (!bytes.empty()) {
    // If the other side has closed the connection, what it has sent before tells why.
    bytes.remove_prefix(socket_->send(bytes).value_or(bytes.size()));
    if (!bytes.empty() && !deadline_->wait(socket_->fd(), POLLOUT)) {
      return Error{Errc::io, "the request is not read in time"};
    }
  }
  return {};
}

Result<bool> ProbeConnection::receive(std::string& input, bool asks_for_end) {
  while (!has_ended_) {
    // Looked at first, since an endless answer never makes this wait.
    if (deadline_->has_passed()) {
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
    deadline_->wait(socket_->fd(), POLLIN);
  }
  if (has_received_) return false;
  const std::string why = tls_reason();
  return Error{Errc::io,
               why.empty() ? "the connection was closed without an answer" : "TLS: " + why};
}

Result<std::vector<SocketAddress>> ProbeDialer::resolve(const ProbeDeadline& deadline) {
  if (auto numeric = resolve_host(target_.host, target_.port, AI_NUMERICHOST)) return numeric;
  // An answer that came too late for an earlier check may be out of date. If that check's lookup
  // still runs, this one waits for it, so that lookups do not pile up.
  static_cast<void>(lookups_.take_answers());
  if (!lookups_.is_busy()) lookups_.ask(target_.host);
  const auto answers = lookups_.await_answers(deadline.at(), deadline.stop());
  if (answers.empty()) {
    return Error{Errc::io, "the name " + target_.host + " is not resolved in time"};
  }
  const auto& addresses = answers.front().addresses;
  if (addresses) return addresses;
  return Error{Errc::io, target_.host + ": " + addresses.error().message};
}

Result<ProbeConnection> ProbeDialer::connect(const ProbeDeadline& deadline) {
  const auto addresses = resolve(deadline);
  if (!addresses) return addresses.error();
  const auto context = tls_context();
  if (!context) return context.error();
  Result<void> done = Error{Errc::io, "the name has no address"};
  auto untried = static_cast<Duration::rep>(addresses->size());
  for (const SocketAddress& address : *addresses) {
    // An address that stays silent leaves time for the others.
    const Instant now = BootClock::now();
    const Instant until = now + (deadline.at() - now) / untried--;
    const int fd = ::socket(address.family(), SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0) {
      done = probe_failure(errno);
      continue;
    }
    SSL* const ssl = *context ? SSL_new(context->get()) : nullptr;
    std::unique_ptr<Socket> socket = *context ? std::make_unique<tls::TlsSocket>(fd, tls::Ssl(ssl))
                                              : std::make_unique<Socket>(fd);
    done = connect_by(fd, address, deadline, until);
    if (!done) continue;
    if (*context) done = shake_hands(ssl, fd, deadline);
    if (!done) break;
    return ProbeConnection(std::move(socket), deadline);
  }
  return done.error();
}

Result<std::shared_ptr<SSL_CTX>> ProbeDialer::tls_context() {
  if (!target_.has_tls) return std::shared_ptr<SSL_CTX>();
  const std::shared_ptr<SSL_CTX> made(SSL_CTX_new(TLS_client_method()), SSL_CTX_free);
  SSL_CTX* const context = made.get();
  CONCLAVE_CHECK(context != nullptr, "OpenSSL makes no context");
  SSL_CTX_set_options(context, SSL_OP_IGNORE_UNEXPECTED_EOF | SSL_OP_NO_RENEGOTIATION);
  SSL_CTX_set_mode(context, SSL_MODE_ENABLE_PARTIAL_WRITE);
  SSL_CTX_set_verify(context, target_.trusts_any ? SSL_VERIFY_NONE : SSL_VERIFY_PEER, nullptr);
  // Without it, a server's own certificate or an intermediate one could not be the trusted one.
  X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(context), X509_V_FLAG_PARTIAL_CHAIN);
  const auto unusable = [](const std::string& file) {
    return Error{Errc::io, "the TLS file " + file + " cannot be used: " + tls_reason()};
  };
  if (!target_.trusted_ca.empty()) {
    if (SSL_CTX_load_verify_file(context, target_.trusted_ca.c_str()) != 1) {
      return unusable(target_.trusted_ca);
    }
  } else if (!target_.trusts_any) {
    if (!system_cas_) {
      system_cas_.reset(X509_STORE_new(), X509_STORE_free);
      X509_STORE_set_default_paths(system_cas_.get());
    }
    SSL_CTX_set1_cert_store(context, system_cas_.get());
  }
  if (target_.certificate.empty()) return made;
  // OpenSSL would ask at the terminal for the password of an encrypted key.
  SSL_CTX_set_default_passwd_cb(context, [](char*, int, int, void*) { return -1; });
  if (SSL_CTX_use_certificate_chain_file(context, target_.certificate.c_str()) != 1) {
    return unusable(target_.certificate);
  }
  if (SSL_CTX_use_PrivateKey_file(context, target_.private_key.c_str(), SSL_FILETYPE_PEM) != 1) {
    return unusable(target_.private_key);
  }
  return made;
}

Result<void> ProbeDialer::shake_hands(SSL* ssl, int fd, const ProbeDeadline& deadline) const {
  CONCLAVE_CHECK(ssl != nullptr && SSL_set_fd(ssl, fd) == 1, "OpenSSL takes no connection");
  const std::string& name = target_.server_name.empty() ? target_.host : target_.server_name;
  if (X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), name.c_str()) != 1 &&
      (SSL_set1_host(ssl, name.c_str()) != 1 || SSL_set_tlsext_host_name(ssl, name.c_str()) != 1)) {
    return Error{Errc::io, "TLS: " + name + " is no name of a server"};
  }
  if (target_.protocol == ProbeTarget::Protocol::grpc) {
    constexpr unsigned char kHttp2[] = {2, 'h', '2'};
    SSL_set_alpn_protos(ssl, kHttp2, sizeof(kHttp2));
  }
  for (;;) {
    ERR_clear_error();
    const int state = SSL_get_error(ssl, SSL_connect(ssl));
    if (state == SSL_ERROR_NONE) return {};
    if (state != SSL_ERROR_WANT_READ && state != SSL_ERROR_WANT_WRITE) {
      const long fault = target_.trusts_any ? X509_V_OK : SSL_get_verify_result(ssl);
      const std::string why =
          fault != X509_V_OK ? X509_verify_cert_error_string(fault) : tls_reason();
      return Error{Errc::io, "TLS: " + (why.empty() ? "the connection was closed" : why)};
    }
    if (!deadline.wait(fd, state == SSL_ERROR_WANT_READ ? POLLIN : POLLOUT)) {
      return Error{Errc::io, "no TLS handshake in time"};
    }
  }
}

}  // namespace conclave
