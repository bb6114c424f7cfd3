#include "conclave/conclaved/jwt_signature.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <memory>
#include <utility>

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>

#include "conclave/base/os/file.h"
#include "conclave/base/text/base64.h"
#include "conclave/base/text/pem.h"
#include "conclave/conclaved/flag_values.h"

// cpp-jwt decodes the PEM text of a key for every token, which takes twenty times as long as
// checking a signature, on the thread that serves all clients. The caching overloads below
// intercept cpp-jwt's calls of OpenSSL's decoders, because they are declared first and match
// better.
namespace jwt {

// Decodes a key, or reuses this thread's last key if the text is the same. The caller frees it.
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

namespace conclave::server {

struct JwtSignature::Algorithm {
  std::string_view name;
  int key_type;  // OpenSSL's
  jwt::sign_func_t sign;
  jwt::verify_func_t verify = nullptr;  // null: sign again, and compare
  int curve_bits = 0;
};

namespace {

using SigningKey = std::unique_ptr<EVP_PKEY, decltype(&EVP_PKEY_free)>;
using KeyText = std::unique_ptr<BIO, decltype(&BIO_free)>;

// As in etcd, a certificate may supply the public key. Returns null if `pem` has no key.
SigningKey key_in(const std::string& pem, bool is_private) {
  if (is_private) return first_private_key(pem);
  if (SigningKey key = first_in_pem(pem, PEM_read_bio_PUBKEY, EVP_PKEY_free)) return key;
  const auto certificate = first_in_pem(pem, PEM_read_bio_X509, X509_free);
  return {certificate != nullptr ? X509_get_pubkey(certificate.get()) : nullptr, &EVP_PKEY_free};
}

std::string public_pem_of(const EVP_PKEY& key) {
  const KeyText out(BIO_new(BIO_s_mem()), &BIO_free);
  PEM_write_bio_PUBKEY(out.get(), &key);
  char* bytes = nullptr;
  const long size = BIO_get_mem_data(out.get(), &bytes);
  return {bytes, static_cast<std::size_t>(size)};
}

// Signs with RSA-PSS (with a digest) or Ed25519 (without). cpp-jwt lacks both algorithms, so this
// class mimics the interface of cpp-jwt's own.
template <const EVP_MD* (*kDigest)()>
struct OpenSslSign {
  static jwt::sign_result_t sign(jwt::string_view pem, jwt::string_view text) {
    const SigningKey key = key_of<PEM_read_bio_PrivateKey>(pem);
    const Context context = begun(EVP_DigestSignInit, key.get());
    auto size = static_cast<std::size_t>(EVP_PKEY_get_size(key.get()));
    std::string signature(size, '\0');
    if (context == nullptr ||
        EVP_DigestSign(context.get(), reinterpret_cast<unsigned char*>(signature.data()), &size,
                       bytes_of(text), text.size()) != 1) {
      return {{}, jwt::AlgorithmErrc::SigningErr};
    }
    return {signature.substr(0, size), {}};
  }

  static jwt::verify_result_t verify(jwt::string_view pem, jwt::string_view text,
                                     jwt::string_view encoded) {
    const SigningKey key = key_of<PEM_read_bio_PUBKEY>(pem);
    const Context context = begun(EVP_DigestVerifyInit, key.get());
    const std::string signature = jwt::base64_uri_decode(encoded.data(), encoded.size());
    return {
        context != nullptr && EVP_DigestVerify(context.get(), bytes_of(signature), signature.size(),
                                               bytes_of(text), text.size()) == 1,
        {}};
  }

 private:
  using Context = std::unique_ptr<EVP_MD_CTX, decltype(&EVP_MD_CTX_free)>;

  template <auto kDecode>
  static SigningKey key_of(jwt::string_view pem) {
    const KeyText text(BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())), &BIO_free);
    return {jwt::remembered_key<kDecode>(text.get()), &EVP_PKEY_free};
  }
  static const unsigned char* bytes_of(jwt::string_view text) {
    return reinterpret_cast<const unsigned char*>(text.data());
  }
  static Context begun(decltype(&EVP_DigestSignInit) begin, EVP_PKEY* key) {
    Context context(EVP_MD_CTX_new(), &EVP_MD_CTX_free);
    EVP_PKEY_CTX* settings = nullptr;
    const EVP_MD* digest = kDigest();
    const bool is_ready =
        begin(context.get(), &settings, digest, nullptr, key) == 1 &&
        (digest == nullptr ||
         (EVP_PKEY_CTX_set_rsa_padding(settings, RSA_PKCS1_PSS_PADDING) == 1 &&
          EVP_PKEY_CTX_set_rsa_pss_saltlen(settings, RSA_PSS_SALTLEN_DIGEST) == 1));
    if (!is_ready) context.reset();
    return context;
  }
};

const EVP_MD* no_digest() {
  return nullptr;
}

template <class Sign>
constexpr JwtSignature::Algorithm with_key_pair(std::string_view name, int key_type,
                                                int curve_bits = 0) {
  return {name, key_type, Sign::sign, Sign::verify, curve_bits};
}

// HMAC signatures are compared here, because cpp-jwt's comparison does not run in constant time.
constexpr std::array<JwtSignature::Algorithm, 13> kAlgorithms{{
    {"HS256", EVP_PKEY_HMAC, jwt::HMACSign<jwt::algo::HS256>::sign},
    {"HS384", EVP_PKEY_HMAC, jwt::HMACSign<jwt::algo::HS384>::sign},
    {"HS512", EVP_PKEY_HMAC, jwt::HMACSign<jwt::algo::HS512>::sign},
    with_key_pair<jwt::PEMSign<jwt::algo::RS256>>("RS256", EVP_PKEY_RSA),
    with_key_pair<jwt::PEMSign<jwt::algo::RS384>>("RS384", EVP_PKEY_RSA),
    with_key_pair<jwt::PEMSign<jwt::algo::RS512>>("RS512", EVP_PKEY_RSA),
    with_key_pair<jwt::PEMSign<jwt::algo::ES256>>("ES256", EVP_PKEY_EC, 256),
    with_key_pair<jwt::PEMSign<jwt::algo::ES384>>("ES384", EVP_PKEY_EC, 384),
    with_key_pair<jwt::PEMSign<jwt::algo::ES512>>("ES512", EVP_PKEY_EC, 521),
    with_key_pair<OpenSslSign<EVP_sha256>>("PS256", EVP_PKEY_RSA),
    with_key_pair<OpenSslSign<EVP_sha384>>("PS384", EVP_PKEY_RSA),
    with_key_pair<OpenSslSign<EVP_sha512>>("PS512", EVP_PKEY_RSA),
    with_key_pair<OpenSslSign<no_digest>>("EdDSA", EVP_PKEY_ED25519),
}};

// Returns "" if `path` is empty.
Result<std::string> read_key_file(const std::string& path) {
  if (path.empty()) return std::string();
  Result<std::string> bytes = read_file(path);
  if (bytes && !bytes->empty()) return bytes;
  if (!bytes && bytes.error().code == Errc::io) return invalid_flag(bytes.error().message);
  return invalid_flag("the file " + path + " cannot be read, or is empty");
}

Result<SigningKey> read_key(const std::string& path, bool is_private,
                            const JwtSignature::Algorithm& algorithm) {
  const Result<std::string> text = read_key_file(path);
  if (!text) return text.error();
  SigningKey key = key_in(*text, is_private);
  if (key != nullptr && EVP_PKEY_get_base_id(key.get()) == algorithm.key_type &&
      (algorithm.curve_bits == 0 || EVP_PKEY_get_bits(key.get()) == algorithm.curve_bits)) {
    return key;
  }
  return invalid_flag("the file " + path + " holds no " + (is_private ? "private" : "public") +
                      " key for this sign-method");
}

}  // namespace

Result<JwtSignature> JwtSignature::read(const std::string& algorithm,
                                        const std::string& private_path,
                                        const std::string& public_path) {
  const auto* found = std::ranges::find(kAlgorithms, algorithm, &Algorithm::name);
  if (found == kAlgorithms.end()) {
    return invalid_flag(
        "sign-method=" + algorithm +
        " is none of EdDSA, HS256, RS256, PS256, ES256, and the last four with 384 or 512");
  }
  JwtSignature made(*found);
  Result<std::string> private_key = read_key_file(private_path);
  if (!private_key) return private_key.error();
  made.private_key_ = *std::move(private_key);
  if (found->key_type == EVP_PKEY_HMAC) {
    if (private_path.empty()) return invalid_flag("needs priv-key, the file with the secret");
    return made;
  }
  if (private_path.empty() && public_path.empty()) return invalid_flag("needs priv-key or pub-key");
  SigningKey known(nullptr, &EVP_PKEY_free);
  for (const std::string* path : {&private_path, &public_path}) {
    if (path->empty()) continue;
    Result<SigningKey> key = read_key(*path, path == &private_path, *found);
    if (!key) return key.error();
    if (known != nullptr && EVP_PKEY_eq(known.get(), key->get()) != 1) {
      return invalid_flag("priv-key and pub-key do not belong together");
    }
    known = *std::move(key);
    made.public_key_ = public_pem_of(*known);
  }
  return made;
}

std::optional<std::string> JwtSignature::sign(std::string_view text) const {
  if (private_key_.empty()) return std::nullopt;
  const auto [signature, error] = algorithm_->sign(private_key_, {text.data(), text.size()});
  ERR_clear_error();
  return error ? std::nullopt : std::optional(base64url(signature));
}

bool JwtSignature::fits(std::string_view text, std::string_view signature) const {
  // cpp-jwt's decoder skips invalid characters, and aborts on non-ASCII characters.
  const std::optional<std::string> decoded = from_base64url(signature);
  if (!decoded) return false;
  if (algorithm_->verify == nullptr) {
    const std::optional<std::string> expected = sign(text);
    return expected && expected->size() == signature.size() &&
           CRYPTO_memcmp(expected->data(), signature.data(), signature.size()) == 0;
  }
  const auto [is_right, error] = algorithm_->verify(public_key_, {text.data(), text.size()},
                                                    {signature.data(), signature.size()});
  ERR_clear_error();
  return is_right && !error;
}

}  // namespace conclave::server
