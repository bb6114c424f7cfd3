#include "conclave/server/jwt.h"

#include <algorithm>
#include <chrono>
#include <fstream>
#include <iterator>
#include <map>
#include <mutex>
#include <optional>
#include <string_view>
#include <unordered_map>
#include <utility>

#include <nlohmann/json.hpp>
#include <openssl/bio.h>
#include <openssl/ecdsa.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>

#include "conclave/base/base64.h"
#include "conclave/server/flag_values.h"

namespace conclave::server {
namespace {

using Clock = std::chrono::system_clock;
using Key = std::shared_ptr<EVP_PKEY>;

enum class Family { hmac, rsa, rsa_pss, ecdsa, eddsa };

struct Method {
  std::string name;
  Family family{};
  const EVP_MD* digest = nullptr;
  std::size_t ecdsa_half_bytes = 0;  // of each of the two numbers in a signature
};

std::optional<Method> method_of(const std::string& name) {
  static const std::map<std::string, Family> kFamilies{
      {"HS", Family::hmac}, {"RS", Family::rsa}, {"PS", Family::rsa_pss}, {"ES", Family::ecdsa}};
  if (name == "EdDSA") return Method{name, Family::eddsa};
  if (name.size() != 5) return std::nullopt;
  const auto family = kFamilies.find(name.substr(0, 2));
  const std::string bits = name.substr(2);
  if (family == kFamilies.end()) return std::nullopt;
  if (bits == "256") return Method{name, family->second, EVP_sha256(), 32};
  if (bits == "384") return Method{name, family->second, EVP_sha384(), 48};
  if (bits == "512") return Method{name, family->second, EVP_sha512(), 66};
  return std::nullopt;
}

const unsigned char* data_of(std::string_view bytes) {
  return reinterpret_cast<const unsigned char*>(bytes.data());
}

// An ECDSA signature is two numbers of fixed length in a token, and a DER structure in OpenSSL.
std::string raw_from_der(const std::string& der, std::size_t half_bytes) {
  const unsigned char* at = data_of(der);
  ECDSA_SIG* numbers = d2i_ECDSA_SIG(nullptr, &at, static_cast<long>(der.size()));
  std::string raw(2 * half_bytes, '\0');
  auto* out = reinterpret_cast<unsigned char*>(raw.data());
  BN_bn2binpad(ECDSA_SIG_get0_r(numbers), out, static_cast<int>(half_bytes));
  BN_bn2binpad(ECDSA_SIG_get0_s(numbers), out + half_bytes, static_cast<int>(half_bytes));
  ECDSA_SIG_free(numbers);
  return raw;
}

std::string der_from_raw(std::string_view raw, std::size_t half_bytes) {
  if (raw.size() != 2 * half_bytes) return {};
  ECDSA_SIG* numbers = ECDSA_SIG_new();
  const int size = static_cast<int>(half_bytes);
  ECDSA_SIG_set0(numbers, BN_bin2bn(data_of(raw), size, nullptr),
                 BN_bin2bn(data_of(raw) + half_bytes, size, nullptr));
  unsigned char* encoded = nullptr;
  const int encoded_size = i2d_ECDSA_SIG(numbers, &encoded);
  std::string der(reinterpret_cast<char*>(encoded), static_cast<std::size_t>(encoded_size));
  OPENSSL_free(encoded);
  ECDSA_SIG_free(numbers);
  return der;
}

struct Keys {
  Key signs;   // null: tokens are only checked
  Key checks;  // null with `secret`
  std::string secret;
};

class Jwt final : public auth::SignedTokens {
 public:
  Jwt(Method method, Keys keys, std::chrono::milliseconds time_to_live)
      : method_(std::move(method)),
        keys_(std::move(keys)),
        time_to_live_(time_to_live),
        head_(base64url(nlohmann::json{{"alg", method_.name}, {"typ", "JWT"}}.dump())) {}

  std::optional<auth::Caller> read(std::string_view token) const override {
    const auto now = Clock::now();
    const std::lock_guard lock(mutex_);
    const auto known = known_.find(std::string(token));
    if (known != known_.end()) {
      if (known->second.ends > now) return known->second.caller;
      known_.erase(known);
      return std::nullopt;
    }
    std::optional<Known> read = checked(token);
    if (!read || read->ends <= now) return std::nullopt;
    constexpr std::size_t kKnownMax = 10000;
    if (known_.size() >= kKnownMax) known_.clear();
    return known_.emplace(token, *std::move(read)).first->second.caller;
  }

  std::optional<std::string> sign(const auth::Caller& caller) const override {
    const auto ends = std::chrono::duration_cast<std::chrono::seconds>(
        (Clock::now() + time_to_live_).time_since_epoch());
    const nlohmann::json claims{
        {"username", caller.user}, {"revision", caller.revision}, {"exp", ends.count()}};
    const std::string text = head_ + "." + base64url(claims.dump());
    const std::optional<std::string> signature = signature_of(text);
    if (!signature) return std::nullopt;
    return text + "." + base64url(*signature);
  }

 private:
  struct Known {
    auth::Caller caller;
    Clock::time_point ends;
  };

  // Checks a token. read() remembers the result, since checking a signature takes long.
  std::optional<Known> checked(std::string_view token) const {
    const std::size_t first = token.find('.');
    const std::size_t second = token.find('.', first + 1);
    if (first == std::string_view::npos || second == std::string_view::npos) return std::nullopt;
    const auto head = from_base64url(token.substr(0, first));
    const auto body = from_base64url(token.substr(first + 1, second - first - 1));
    const auto signature = from_base64url(token.substr(second + 1));
    if (!head || !body || !signature) return std::nullopt;
    const auto header = nlohmann::json::parse(*head, nullptr, false);
    if (!header.is_object() || header.value("alg", nlohmann::json()) != method_.name) {
      return std::nullopt;
    }
    if (!fits(token.substr(0, second), *signature)) return std::nullopt;
    const auto claims = nlohmann::json::parse(*body, nullptr, false);
    if (!claims.is_object() || !claims.contains("username") || !claims["username"].is_string() ||
        !claims.contains("revision") || !claims["revision"].is_number()) {
      return std::nullopt;
    }
    Known known{{claims["username"].get<std::string>(), claims["revision"].get<std::uint64_t>()},
                Clock::time_point::max()};
    if (claims.contains("exp")) {
      if (!claims["exp"].is_number()) return std::nullopt;
      // Later times do not fit into a time_point.
      constexpr double kLatest_s = 9e9;
      const auto ends_s = claims["exp"].get<double>();
      if (ends_s < kLatest_s) {
        known.ends = Clock::time_point(
            std::chrono::seconds(static_cast<std::int64_t>(std::max(ends_s, 0.0))));
      }
    }
    return known;
  }

  std::string hmac(std::string_view text) const {
    std::string result(EVP_MAX_MD_SIZE, '\0');
    unsigned int size = 0;
    HMAC(method_.digest, keys_.secret.data(), static_cast<int>(keys_.secret.size()), data_of(text),
         text.size(), reinterpret_cast<unsigned char*>(result.data()), &size);
    result.resize(size);
    return result;
  }

  bool set_padding(EVP_PKEY_CTX* context) const {
    return method_.family != Family::rsa_pss ||
           (EVP_PKEY_CTX_set_rsa_padding(context, RSA_PKCS1_PSS_PADDING) == 1 &&
            EVP_PKEY_CTX_set_rsa_pss_saltlen(context, RSA_PSS_SALTLEN_DIGEST) == 1);
  }

  std::optional<std::string> signature_of(std::string_view text) const {
    if (method_.family == Family::hmac) return hmac(text);
    if (keys_.signs == nullptr) return std::nullopt;
    const std::unique_ptr<EVP_MD_CTX, decltype(&EVP_MD_CTX_free)> context(EVP_MD_CTX_new(),
                                                                          &EVP_MD_CTX_free);
    EVP_PKEY_CTX* settings = nullptr;
    std::size_t size = 0;
    if (EVP_DigestSignInit(context.get(), &settings, method_.digest, nullptr, keys_.signs.get()) !=
            1 ||
        !set_padding(settings) ||
        EVP_DigestSign(context.get(), nullptr, &size, data_of(text), text.size()) != 1) {
      return std::nullopt;
    }
    std::string signature(size, '\0');
    if (EVP_DigestSign(context.get(), reinterpret_cast<unsigned char*>(signature.data()), &size,
                       data_of(text), text.size()) != 1) {
      return std::nullopt;
    }
    signature.resize(size);
    return method_.family == Family::ecdsa ? raw_from_der(signature, method_.ecdsa_half_bytes)
                                           : signature;
  }

  bool fits(std::string_view text, const std::string& signature) const {
    if (method_.family == Family::hmac) {
      const std::string expected = hmac(text);
      return expected.size() == signature.size() &&
             CRYPTO_memcmp(expected.data(), signature.data(), expected.size()) == 0;
    }
    const std::string encoded = method_.family == Family::ecdsa
                                    ? der_from_raw(signature, method_.ecdsa_half_bytes)
                                    : signature;
    const std::unique_ptr<EVP_MD_CTX, decltype(&EVP_MD_CTX_free)> context(EVP_MD_CTX_new(),
                                                                          &EVP_MD_CTX_free);
    EVP_PKEY_CTX* settings = nullptr;
    const bool fits = EVP_DigestVerifyInit(context.get(), &settings, method_.digest, nullptr,
                                           keys_.checks.get()) == 1 &&
                      set_padding(settings) &&
                      EVP_DigestVerify(context.get(), data_of(encoded), encoded.size(),
                                       data_of(text), text.size()) == 1;
    ERR_clear_error();
    return fits;
  }

  const Method method_;
  const Keys keys_;
  const std::chrono::milliseconds time_to_live_;
  const std::string head_;
  mutable std::mutex mutex_;
  mutable std::unordered_map<std::string, Known> known_;  // protected by mutex_
};

Result<std::string> read_key_file(const std::string& path) {
  std::ifstream file(path, std::ios::binary);
  std::string bytes{std::istreambuf_iterator<char>(file), std::istreambuf_iterator<char>()};
  if (!file || bytes.empty()) {
    return invalid_flag("the file " + path + " cannot be read, or is empty");
  }
  return bytes;
}

bool is_for(const Method& method, const EVP_PKEY& key) {
  const int kind = EVP_PKEY_base_id(&key);
  if (method.family == Family::eddsa) return kind == EVP_PKEY_ED25519;
  if (method.family != Family::ecdsa) return kind == EVP_PKEY_RSA;
  constexpr std::size_t kBitsPerByte = 8;
  const auto bits = static_cast<std::size_t>(EVP_PKEY_bits(&key));
  return kind == EVP_PKEY_EC && (bits + kBitsPerByte - 1) / kBitsPerByte == method.ecdsa_half_bytes;
}

// Refuses encrypted keys: OpenSSL would otherwise ask for the password on the terminal.
int no_password(char*, int, int, void*) {
  return 0;
}

// Reads a public key, or, as etcd does, that of a certificate.
EVP_PKEY* read_public_key(BIO* bio) {
  if (EVP_PKEY* key = PEM_read_bio_PUBKEY(bio, nullptr, no_password, nullptr)) return key;
  if (BIO_reset(bio) != 1) return nullptr;
  X509* certificate = PEM_read_bio_X509(bio, nullptr, no_password, nullptr);
  EVP_PKEY* key = certificate == nullptr ? nullptr : X509_get_pubkey(certificate);
  X509_free(certificate);
  return key;
}

// Reads the private or the public key in the file.
Result<Key> read_key(const std::string& path, bool is_private, const Method& method) {
  const Result<std::string> text = read_key_file(path);
  if (!text) return text.error();
  BIO* bio = BIO_new_mem_buf(text->data(), static_cast<int>(text->size()));
  EVP_PKEY* read = is_private ? PEM_read_bio_PrivateKey(bio, nullptr, no_password, nullptr)
                              : read_public_key(bio);
  BIO_free(bio);
  ERR_clear_error();
  Key key(read, [](EVP_PKEY* each) { EVP_PKEY_free(each); });
  if (key == nullptr || !is_for(method, *key)) {
    return invalid_flag("the file " + path + " holds no " + (is_private ? "private" : "public") +
                        " key for this sign-method");
  }
  return key;
}

Result<Keys> read_keys(const std::map<std::string, std::string>& options, const Method& method) {
  const auto path_of = [&](const char* name) {
    const auto found = options.find(name);
    return found == options.end() ? std::string() : found->second;
  };
  const std::string private_path = path_of("priv-key");
  const std::string public_path = path_of("pub-key");
  Keys keys;
  if (method.family == Family::hmac) {
    if (private_path.empty()) return invalid_flag("needs priv-key, the file with the secret");
    const Result<std::string> secret = read_key_file(private_path);
    if (!secret) return secret.error();
    keys.secret = *secret;
    return keys;
  }
  if (private_path.empty() && public_path.empty()) return invalid_flag("needs priv-key or pub-key");
  if (!private_path.empty()) {
    Result<Key> key = read_key(private_path, true, method);
    if (!key) return key.error();
    keys.signs = keys.checks = *std::move(key);
  }
  if (!public_path.empty()) {
    Result<Key> key = read_key(public_path, false, method);
    if (!key) return key.error();
    if (keys.signs != nullptr && EVP_PKEY_eq(keys.signs.get(), key->get()) != 1) {
      return invalid_flag("priv-key and pub-key do not belong together");
    }
    keys.checks = *std::move(key);
  }
  return keys;
}

}  // namespace

Result<std::shared_ptr<const auth::SignedTokens>> read_signed_tokens(
    const std::string& description) {
  const std::vector<std::string> parts = split_list(description);
  if (parts.empty() || parts.front() != "jwt") {
    return invalid_flag("\"" + description + "\" is neither simple nor jwt,NAME=VALUE,...");
  }
  std::map<std::string, std::string> options{{"ttl", "5m"}};
  for (std::size_t i = 1; i < parts.size(); ++i) {
    const std::size_t equals = parts[i].find('=');
    const std::string name = parts[i].substr(0, equals);
    if (equals == std::string::npos ||
        (name != "sign-method" && name != "priv-key" && name != "pub-key" && name != "ttl")) {
      return invalid_flag("\"" + parts[i] +
                          "\" is none of sign-method=, priv-key=, pub-key= and ttl=");
    }
    options[name] = parts[i].substr(equals + 1);
  }
  const auto method = method_of(options["sign-method"]);
  if (!method) {
    return invalid_flag(
        "sign-method=" + options["sign-method"] +
        " is none of EdDSA, HS256, RS256, PS256, ES256, and the last four with 384 or 512");
  }
  const auto time_to_live = parse_duration(options["ttl"]);
  if (!time_to_live || time_to_live->count() <= 0) {
    return invalid_flag("ttl=" + options["ttl"] + " is no duration such as 5m");
  }
  Result<Keys> keys = read_keys(options, *method);
  if (!keys) return keys.error();
  return std::shared_ptr<const auth::SignedTokens>(
      std::make_shared<Jwt>(*method, *std::move(keys), *time_to_live));
}

}  // namespace conclave::server
