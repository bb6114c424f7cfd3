#include "conclave/node/sha256.h"

#include <openssl/evp.h>

#include "conclave/base/check.h"

namespace conclave::server {

Sha256::Sha256() : context_(EVP_MD_CTX_new(), EVP_MD_CTX_free) {
  CONCLAVE_CHECK(context_ && EVP_DigestInit_ex(context_.get(), EVP_sha256(), nullptr) == 1,
                 "SHA-256 is built in");
}

void Sha256::add(std::string_view bytes) {
  CONCLAVE_CHECK(EVP_DigestUpdate(context_.get(), bytes.data(), bytes.size()) == 1,
                 "hashing memory cannot fail");
}

std::string Sha256::end() {
  unsigned char hash[32];
  CONCLAVE_CHECK(EVP_DigestFinal_ex(context_.get(), hash, nullptr) == 1, "a digest ends once");
  return {hash, hash + sizeof(hash)};
}

}  // namespace conclave::server
