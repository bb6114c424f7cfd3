#include "conclave/tls/tls_socket.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509.h>

#include "conclave/tls/common_name.h"

namespace conclave::tls {

Socket::Received TlsSocket::receive(std::span<char> into) {
  // A socket that was shut down still hands out the bytes that had arrived.
  if (pass_ != nullptr && pass_->is_revoked()) return {.is_end = true};
  std::size_t taken = 0;
  while (taken < into.size()) {
    std::size_t size = 0;
    ERR_clear_error();
    const int result = SSL_read_ex(ssl_.get(), into.data() + taken, into.size() - taken, &size);
    if (result != 1) {
      const bool is_end = SSL_get_error(ssl_.get(), result) != SSL_ERROR_WANT_READ;
      return {.bytes = taken, .is_end = is_end};
    }
    taken += size;
  }
  return {.bytes = taken, .is_more = true};
}

std::optional<std::size_t> TlsSocket::send(std::string_view bytes) {
  std::size_t taken = 0;
  while (taken < bytes.size()) {
    std::size_t size = 0;
    ERR_clear_error();
    const int result = SSL_write_ex(ssl_.get(), bytes.data() + taken, bytes.size() - taken, &size);
    if (result == 1) {
      taken += size;
      continue;
    }
    if (SSL_get_error(ssl_.get(), result) == SSL_ERROR_WANT_WRITE) return taken;
    return std::nullopt;
  }
  return taken;
}

std::string TlsSocket::certificate_name() const {
  const X509* certificate = SSL_get0_peer_certificate(ssl_.get());
  if (certificate == nullptr || SSL_get_verify_result(ssl_.get()) != X509_V_OK) return {};
  return common_name(*certificate);
}

void TlsSocket::finish() {
  ERR_clear_error();
  SSL_shutdown(ssl_.get());
  Socket::finish();
}

}  // namespace conclave::tls
