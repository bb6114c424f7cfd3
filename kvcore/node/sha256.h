#pragma once

#include <memory>
#include <string>
#include <string_view>

namespace conclave::server {

// Computes the SHA-256 of bytes that arrive in pieces.
class Sha256 {
 public:
  Sha256();

  void add(std::string_view bytes);
  // Returns the 32 bytes of the hash. Call it once, after the last add().
  std::string end();

 private:
  struct Digest;
  struct DigestDeleter {
    void operator()(Digest* digest) const;
  };

  std::unique_ptr<Digest, DigestDeleter> digest_;
};

}  // namespace conclave::server
