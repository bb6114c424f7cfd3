#include "conclave/client/grpc/tls_curves.h"

#include <mutex>
#include <string>
#include <string_view>

#include <grpcpp/grpcpp.h>
#include <openssl/ssl.h>

namespace conclave::client {
namespace {

// gRPC hides its connections, so they are recognized by the settings that it gives them.
bool has_grpc_settings(SSL* connection) {
  std::string suites;
  for (int i = 0; const char* const name = SSL_get_cipher_list(connection, i); ++i) {
    if (!std::string_view(name).starts_with("TLS_")) suites.append(name).append(":");
  }
  return SSL_get_max_proto_version(connection) == TLS1_3_VERSION &&
         suites ==
             "ECDHE-ECDSA-AES128-GCM-SHA256:ECDHE-ECDSA-AES256-GCM-SHA384:"
             "ECDHE-RSA-AES128-GCM-SHA256:ECDHE-RSA-AES256-GCM-SHA384:";
}

// OpenSSL calls this for each new connection, after it has copied the context's settings.
// NOLINTNEXTLINE(google-runtime-int): OpenSSL's signature
void on_new_connection(void* parent, void*, CRYPTO_EX_DATA*, int, long, void*) {
  auto* const connection = static_cast<SSL*>(parent);
  if (has_grpc_settings(connection)) SSL_set1_groups_list(connection, "P-256:X25519:P-384:P-521");
}

}  // namespace

void allow_larger_curves() {
  // From OpenSSL 3.2 on, the callback runs before the connection has any settings.
  constexpr unsigned kOpenssl32 = 0x30200000;
  static std::once_flag once;
  std::call_once(once, [] {
    const std::string version = grpc::Version();
    const bool offers_one_curve = version.find('.', 2) == 4 && version < "1.60";
    if (offers_one_curve && OpenSSL_version_num() < kOpenssl32) {
      SSL_get_ex_new_index(0, nullptr, on_new_connection, nullptr, nullptr);
    }
  });
}

}  // namespace conclave::client
