// A library for LD_PRELOAD that says whether OpenSSL is still usable after the process's exit
// handlers have run.
#include <cstdio>

#include <openssl/crypto.h>

namespace {

[[gnu::destructor]] void report() {
  const bool is_usable = OPENSSL_init_crypto(OPENSSL_INIT_ADD_ALL_CIPHERS, nullptr) == 1;
  std::fputs(is_usable ? "OpenSSL is usable\n" : "OpenSSL is freed\n", stderr);
}

}  // namespace
