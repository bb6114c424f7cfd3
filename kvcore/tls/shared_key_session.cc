#include "conclave/tls/shared_key_session.h"

#include <array>
#include <cstring>
#include <utility>

#include <openssl/err.h>
#include <openssl/rand.h>
#include <openssl/ssl.h>

#include "conclave/base/check.h"
#include "conclave/base/text/numbers.h"

namespace conclave::tls {
namespace {

constexpr char kSharedKeyIdentity[] = "conclave";

unsigned int copy_shared_key(SSL* ssl, const char*, unsigned char* key, unsigned int capacity) {
  const auto& own = *static_cast<const std::string*>(SSL_get_app_data(ssl));
  if (own.size() > capacity) return 0;
  own.copy(reinterpret_cast<char*>(key), own.size());
  return static_cast<unsigned int>(own.size());
}

unsigned int name_shared_key(SSL* ssl, const char*, char* identity, unsigned int identity_room,
                             unsigned char* key, unsigned int capacity) {
  if (identity_room < sizeof(kSharedKeyIdentity)) return 0;
  std::memcpy(identity, kSharedKeyIdentity, sizeof(kSharedKeyIdentity));
  return copy_shared_key(ssl, nullptr, key, capacity);
}

}  // namespace

std::string random_digits(std::size_t count) {
  std::string bytes(count, '\0');
  const int made =
      RAND_bytes(reinterpret_cast<unsigned char*>(bytes.data()), static_cast<int>(count));
  CONCLAVE_CHECK(made == 1, "no random bytes");
  return hex_encoded(bytes);
}

SharedKeySession::SharedKeySession(Role role, std::string key) : key_(std::move(key)) {
  SSL_CTX* context = SSL_CTX_new(TLS_method());
  CONCLAVE_CHECK(context != nullptr, "OpenSSL makes no context");
  ssl_.reset(SSL_new(context));
  SSL_CTX_free(context);
  SSL* ssl = ssl_.get();
  BIO* input = BIO_new(BIO_s_mem());
  BIO* output = BIO_new(BIO_s_mem());
  CONCLAVE_CHECK(ssl != nullptr && input != nullptr && output != nullptr, "out of memory");
  SSL_set_bio(ssl, input, output);
  SSL_set_app_data(ssl, const_cast<std::string*>(&key_));
  SSL_set_min_proto_version(ssl, TLS1_3_VERSION);
  SSL_set_ciphersuites(ssl, "TLS_AES_128_GCM_SHA256");  // OpenSSL binds such keys to SHA-256
  SSL_set_num_tickets(ssl, 0);
  if (role == Role::server) {
    SSL_set_psk_server_callback(ssl, copy_shared_key);
    SSL_set_accept_state(ssl);
  } else {
    // The client trusts no CA, so it refuses a server that shows a certificate instead of the key.
    SSL_set_verify(ssl, SSL_VERIFY_PEER, nullptr);
    SSL_set_psk_client_callback(ssl, name_shared_key);
    SSL_set_connect_state(ssl);
  }
}

bool SharedKeySession::decrypt(std::string_view bytes, std::string& plain) {
  std::size_t size = 0;
  if (!bytes.empty() &&
      BIO_write_ex(SSL_get_rbio(ssl_.get()), bytes.data(), bytes.size(), &size) != 1) {
    return false;
  }
  std::array<char, SSL3_RT_MAX_PLAIN_LENGTH> record;
  ERR_clear_error();
  while (SSL_read_ex(ssl_.get(), record.data(), record.size(), &size) == 1) {
    plain.append(record.data(), size);
  }
  const bool goes_on = SSL_get_error(ssl_.get(), 0) == SSL_ERROR_WANT_READ;
  if (!goes_on) ERR_clear_error();
  return goes_on;
}

bool SharedKeySession::is_established() const {
  return SSL_is_init_finished(ssl_.get()) == 1 && SSL_session_reused(ssl_.get()) == 1;
}

bool SharedKeySession::encrypt(std::string_view plain) {
  std::size_t size = 0;
  return SSL_write_ex(ssl_.get(), plain.data(), plain.size(), &size) == 1;
}

void SharedKeySession::take_output(std::string& bytes) {
  BIO* output = SSL_get_wbio(ssl_.get());
  const std::size_t before = bytes.size();
  std::size_t size = BIO_ctrl_pending(output);
  if (size == 0) return;
  bytes.resize(before + size);
  BIO_read_ex(output, bytes.data() + before, size, &size);
}

}  // namespace conclave::tls
