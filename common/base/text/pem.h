#pragma once

#include <memory>
#include <string>

#include <openssl/err.h>
#include <openssl/pem.h>

namespace conclave {

// Returns the first `Object` in a PEM text, or nullptr if there is none or it is encrypted. The
// code is inline, so that only the modules that include this header link OpenSSL.
template <class Object>
auto first_in_pem(const std::string& text,
                  Object* (*parse)(BIO*, Object**, pem_password_cb*, void*),
                  void (*release)(Object*)) {
  const std::unique_ptr<BIO, decltype(&BIO_free)> source(
      BIO_new_mem_buf(text.data(), static_cast<int>(text.size())), BIO_free);
  // Without a callback, OpenSSL would ask for the password of a key on the terminal.
  pem_password_cb* const no_password = [](char*, int, int, void*) { return -1; };
  std::unique_ptr<Object, void (*)(Object*)> object(
      parse(source.get(), nullptr, no_password, nullptr), release);
  ERR_clear_error();
  return object;
}

inline auto first_private_key(const std::string& text) {
  return first_in_pem(text, PEM_read_bio_PrivateKey, EVP_PKEY_free);
}

}  // namespace conclave
