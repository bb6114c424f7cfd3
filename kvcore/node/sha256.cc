#include "conclave/node/sha256.h"

#include <openssl/evp.h>

#include "conclave/base/check.h"

namespace conclave::server {

struct Sha256::Digest {
  Digest() {
    CONCLAVE_CHECK(context != nullptr && EVP_DigestInit_ex(context, EVP_sha256(), nullptr) == 1,
                   "SHA-256 is built in");
  }
  ~Digest() { EVP_MD_CTX_free(context); }
  Digest(const Digest&) = delete;
  Digest& operator=(const Digest&) = delete;

  EVP_MD_CTX* context = EVP_MD_CTX_new();
};

void Sha256::DigestDeleter::operator()(Digest* digest) const {
  delete digest;
}

Sha256::Sha256() : digest_(new Digest) {}

void Sha256::add(std::string_view bytes) {
  CONCLAVE_CHECK(EVP_DigestUpdate(digest_->context, bytes.data(), bytes.size()) == 1,
                 "hashing memory cannot fail");
}

std::string Sha256::end() {
  unsigned char hash[32];
  CONCLAVE_CHECK(EVP_DigestFinal_ex(digest_->context, hash, nullptr) == 1, "a digest ends once");
  return {hash, hash + sizeof(hash)};
}

}  // namespace conclave::server
