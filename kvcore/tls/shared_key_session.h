#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "conclave/tls/server_context.h"

namespace conclave::tls {

// `count` bytes from OpenSSL's generator, in hexadecimal digits.
std::string random_digits(std::size_t count);

// One end of a TLS 1.3 connection whose ends prove themselves by a key that both know (RFC 8446,
// section 2.2), instead of by certificates. It has no socket: its owner carries the bytes.
//
// Caveat: the key must be random, and have 32 to 64 bytes. Not thread-safe.
class SharedKeySession {
 public:
  enum class Role { client, server };

  SharedKeySession(Role role, std::string key);
  SharedKeySession(const SharedKeySession&) = delete;
  SharedKeySession& operator=(const SharedKeySession&) = delete;

  // Takes bytes from the other end, and appends what they carry to `plain`. A client begins the
  // handshake with a call without bytes. False: the other end lacks the key, or bytes were altered.
  bool decrypt(std::string_view bytes, std::string& plain);
  bool is_established() const;
  // Only once it is established.
  bool encrypt(std::string_view plain);
  // Appends the bytes that are to be sent to the other end.
  void take_output(std::string& bytes);

 private:
  const std::string key_;
  Ssl ssl_;
};

}  // namespace conclave::tls
