// Includes cpp-jwt's algorithms, and makes them remember their keys.
//
// The library decodes the PEM text of a key for every token, which takes twenty times as long as
// checking a signature, on the thread that serves all clients. Its calls of OpenSSL's decoders find
// the overloads below, which are declared first and match better.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

#include <openssl/pem.h>

namespace jwt {

// Decodes only if the text differs from this thread's last one. The caller frees the key.
template <auto kDecode>
EVP_PKEY* remembered_key(BIO* in) {
  thread_local std::string last_text;
  thread_local std::shared_ptr<EVP_PKEY> last_key;
  char* bytes = nullptr;
  const auto size = static_cast<std::size_t>(BIO_get_mem_data(in, &bytes));
  if (const std::string_view text(bytes, size); text != last_text || last_key == nullptr) {
    last_text = text;
    last_key.reset(kDecode(in, nullptr, nullptr, nullptr), &EVP_PKEY_free);
  }
  return last_key != nullptr && EVP_PKEY_up_ref(last_key.get()) == 1 ? last_key.get() : nullptr;
}

// NOLINTBEGIN(readability-identifier-naming): OpenSSL's names
inline EVP_PKEY* PEM_read_bio_PUBKEY(BIO* in, std::nullptr_t, std::nullptr_t, std::nullptr_t) {
  return remembered_key<::PEM_read_bio_PUBKEY>(in);
}
inline EVP_PKEY* PEM_read_bio_PrivateKey(BIO* in, std::nullptr_t, std::nullptr_t, std::nullptr_t) {
  return remembered_key<::PEM_read_bio_PrivateKey>(in);
}
// NOLINTEND(readability-identifier-naming)

}  // namespace jwt

#include <jwt/algorithm.hpp>
