#pragma once

#include <memory>
#include <string>
#include <string_view>

struct evp_md_ctx_st;  // OpenSSL's EVP_MD_CTX

namespace conclave::server {

// Computes the SHA-256 of bytes that arrive in pieces.
class Sha256 {
 public:
  Sha256();

  void add(std::string_view bytes);
  // Returns the 32 bytes of the hash. Call it once, after the last add().
  std::string end();

 private:
  std::unique_ptr<evp_md_ctx_st, void (*)(evp_md_ctx_st*)> context_;
};

}  // namespace conclave::server
