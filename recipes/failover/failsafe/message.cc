#include "conclave/failover/failsafe/message.h"

#include <array>

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include "conclave/base/bytes.h"
#include "conclave/base/check.h"
#include "conclave/base/text/base64.h"

namespace conclave::election {
namespace {

constexpr std::uint8_t kMessageVersion = 1;
constexpr std::size_t kHmacBytes = 32;

std::string hmac_of(std::string_view bytes, std::string_view secret) {
  std::array<unsigned char, kHmacBytes> hmac{};
  const unsigned char* made = ::HMAC(::EVP_sha256(), secret.data(), static_cast<int>(secret.size()),
                                     reinterpret_cast<const unsigned char*>(bytes.data()),
                                     bytes.size(), hmac.data(), nullptr);
  CONCLAVE_CHECK(made != nullptr, "OpenSSL has HMAC-SHA256");
  return {hmac.begin(), hmac.end()};
}

}  // namespace

std::string FailsafeMessage::seal(std::string_view secret) const {
  std::string bytes;
  append_le(bytes, kMessageVersion);
  append_le(bytes, static_cast<std::uint8_t>(kind));
  append_le(bytes, run);
  append_le(bytes, asked_at.time_since_epoch().count());
  return bytes + hmac_of(bytes, secret);
}

std::optional<FailsafeMessage> FailsafeMessage::open(std::string_view bytes,
                                                     std::string_view secret) {
  if (bytes.size() != kBytes) return std::nullopt;
  const std::string_view body = bytes.substr(0, kBytes - kHmacBytes);
  const std::string_view hmac = bytes.substr(body.size());
  const bool is_forged =
      ::CRYPTO_memcmp(hmac_of(body, secret).data(), hmac.data(), kHmacBytes) != 0;
  if (is_forged) return std::nullopt;
  ByteReader reader(body);
  if (reader.le<std::uint8_t>() != kMessageVersion) return std::nullopt;
  return FailsafeMessage{.kind = static_cast<Kind>(reader.le<std::uint8_t>().value_or(0)),
                         .run = reader.le<std::int64_t>().value_or(0),
                         .asked_at = Instant(Duration(reader.le<Duration::rep>().value_or(0)))};
}

std::string derive_secret(std::string_view seed, std::uint64_t number) {
  return base64(hmac_of(hex(number), seed));
}

}  // namespace conclave::election
