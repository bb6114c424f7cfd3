#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "conclave/base/result.h"

namespace conclave::server {

// Makes and checks the signatures of tokens by one algorithm of RFC 7518 or RFC 8037.
//
// Thread-safe.
class JwtSignature {
 public:
  // `algorithm`: such as "ES256". One of the paths may be empty. Errors: invalid_argument, naming
  // the algorithm, or the file that has no suitable key.
  static Result<JwtSignature> read(const std::string& algorithm, const std::string& private_path,
                                   const std::string& public_path);

  // The signature of `text` as the last part of a token; nothing without a private key.
  std::optional<std::string> sign(std::string_view text) const;
  // `signature` may hold any bytes.
  bool fits(std::string_view text, std::string_view signature) const;

  struct Algorithm;

 private:
  explicit JwtSignature(const Algorithm& algorithm) : algorithm_(&algorithm) {}

  const Algorithm* algorithm_;
  std::string private_key_;  // in PEM form, or the secret; empty: tokens are only checked
  std::string public_key_;   // in PEM form; empty with a secret
};

}  // namespace conclave::server
