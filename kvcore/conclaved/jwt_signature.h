#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "conclave/base/result.h"

namespace conclave::server {

// Signs and verifies JSON Web Tokens with one algorithm of RFC 7518 or RFC 8037. Thread-safe.
class JwtSignature {
 public:
  // Loads the keys for `algorithm`, such as "ES256". One of the two paths may be empty. Fails with
  // Errc::invalid_argument if the algorithm is unknown or a file has no suitable key.
  static Result<JwtSignature> read(const std::string& algorithm, const std::string& private_path,
                                   const std::string& public_path);

  // Returns the base64url signature of `text`, or nullopt if there is no private key.
  std::optional<std::string> sign(std::string_view text) const;
  // Returns true if `signature` is valid for `text`. It is safe to pass untrusted bytes.
  bool fits(std::string_view text, std::string_view signature) const;

  struct Algorithm;

 private:
  explicit JwtSignature(const Algorithm& algorithm) : algorithm_(&algorithm) {}

  const Algorithm* algorithm_;
  std::string private_key_;  // a PEM key or the HMAC secret; empty if tokens are only verified
  std::string public_key_;   // a PEM key; empty for HMAC
};

}  // namespace conclave::server
