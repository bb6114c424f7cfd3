#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "conclave/tls/server_context.h"

namespace conclave::tls {

// Returns `count` random bytes from OpenSSL's generator, as hexadecimal digits.
std::string random_digits(std::size_t count);

// One end of a TLS 1.3 connection that authenticates with a pre-shared key (RFC 8446, section 2.2)
// instead of certificates. It has no socket, so the caller must transfer the bytes. The key must be
// random and have 32 to 64 bytes. Not thread-safe.
class SharedKeySession {
 public:
  enum class Role { client, server };

  SharedKeySession(Role role, std::string key);
  SharedKeySession(const SharedKeySession&) = delete;
  SharedKeySession& operator=(const SharedKeySession&) = delete;

  // Decrypts `bytes` from the peer, and appends the result to `plain`. Returns false if the peer
  // has the wrong key or the bytes were altered. A client starts the handshake by passing no bytes.
  bool decrypt(std::string_view bytes, std::string& plain);
  bool is_established() const;
  // Encrypts `plain` for take_output(). Call this only after is_established() returns true.
  bool encrypt(std::string_view plain);
  // Appends the bytes that are to be sent to the other end.
  void take_output(std::string& bytes);

 private:
  const std::string key_;
  Ssl ssl_;
};

}  // namespace conclave::tls
