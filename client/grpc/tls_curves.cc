#include "conclave/client/grpc/tls_curves.h"

#include <mutex>
#include <set>
#include <string_view>

#include <arpa/inet.h>
#include <grpcpp/grpcpp.h>
#include <openssl/ssl.h>

namespace conclave::client {
namespace {

// A TLS extension number from the range for private use. The extension is never sent.
constexpr unsigned kUnsentExtension = 0xff43;

thread_local bool is_own_connection = false;

struct ServerNames {
  std::mutex mutex;
  std::set<std::string> all;
};

// gRPC's threads may outlive the destructors of static objects.
ServerNames& server_names() {
  static auto* const names = new ServerNames;
  return *names;
}

bool goes_to_own_server(const SSL* connection) {
  const char* const name = SSL_get_servername(connection, TLSEXT_NAMETYPE_host_name);
  in6_addr address{};
  if (name == nullptr || ::inet_pton(AF_INET, name, &address) == 1 ||
      ::inet_pton(AF_INET6, name, &address) == 1) {
    return false;
  }
  const std::lock_guard guard(server_names().mutex);
  return server_names().all.contains(name);
}

// gRPC does not expose its TLS connections, so recognize them by the settings that gRPC uses.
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

// OpenSSL asks for custom extensions just before it lists the curves in its first message.
int before_client_hello(SSL* connection, unsigned, const unsigned char**, std::size_t*, int*,
                        void* own_context) {
  if ((own_context != nullptr || goes_to_own_server(connection)) && has_grpc_settings(connection)) {
    SSL_set1_groups_list(connection, "P-256:X25519:P-384:P-521");
  }
  return 0;
}

// Only registers a hook, because gRPC would overwrite curves that were set here.
void on_new_context(void* context, void*, CRYPTO_EX_DATA*, int, long, void*) {
  SSL_CTX_add_client_custom_ext(static_cast<SSL_CTX*>(context), kUnsentExtension,
                                before_client_hello, nullptr, is_own_connection ? context : nullptr,
                                nullptr, nullptr);
}

}  // namespace

void allow_larger_curves(const std::string& server_name) {
  const std::string version = grpc::Version();
  const bool offers_one_curve = version.find('.', 2) == 4 && version < "1.60";
  if (!offers_one_curve) return;
  const std::lock_guard guard(server_names().mutex);
  if (server_names().all.empty())
    SSL_CTX_get_ex_new_index(0, nullptr, on_new_context, nullptr, nullptr);
  server_names().all.insert(server_name);
}

OwnConnectionScope::OwnConnectionScope() {
  is_own_connection = true;
}

OwnConnectionScope::~OwnConnectionScope() {
  is_own_connection = false;
}

}  // namespace conclave::client
