#include "conclave/bench/load/tls_client.h"

#include <openssl/ssl.h>
#include <unistd.h>

#include "conclave/base/check.h"
#include "conclave/tls/tls_socket.h"

namespace conclave::bench {

std::unique_ptr<Socket> begin_tls(int fd) {
  static SSL_CTX* const context = [] {
    constexpr unsigned char kHttp2[] = {2, 'h', '2'};
    SSL_CTX* made = SSL_CTX_new(TLS_client_method());
    CONCLAVE_CHECK(made != nullptr && SSL_CTX_set_alpn_protos(made, kHttp2, sizeof(kHttp2)) == 0,
                   "OpenSSL makes no context");
    SSL_CTX_set_mode(made, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
    return made;
  }();
  tls::Ssl ssl(SSL_new(context));
  CONCLAVE_CHECK(ssl != nullptr && SSL_set_fd(ssl.get(), fd) == 1, "OpenSSL takes no connection");
  if (SSL_connect(ssl.get()) == 1) return std::make_unique<tls::TlsSocket>(fd, std::move(ssl));
  close(fd);
  return nullptr;
}

}  // namespace conclave::bench
