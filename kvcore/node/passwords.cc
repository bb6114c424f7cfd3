#include "conclave/node/passwords.h"

#include <array>
#include <memory>
#include <string_view>

#include <crypt.h>
#include <openssl/crypto.h>
#include <sys/random.h>

#include "conclave/base/check.h"
#include "conclave/base/text/numbers.h"
#include "conclave/node/sha256.h"

namespace conclave::server {
namespace {

constexpr std::size_t kPasswordBytesMax = 72;

std::string random_bytes(std::size_t count) {
  std::string bytes(count, '\0');
  CONCLAVE_CHECK(getentropy(bytes.data(), bytes.size()) == 0, "getentropy");
  return bytes;
}

// Returns "" if `setting` is neither a hash nor the beginning of one.
std::string hashed(const std::string& password, const std::string& setting) {
  const auto data = std::make_unique<crypt_data>();
  const char* hash = crypt_rn(password.c_str(), setting.c_str(), data.get(), sizeof(crypt_data));
  std::string result = hash != nullptr ? hash : "";
  OPENSSL_cleanse(data.get(), sizeof(crypt_data));
  return result;
}

bool is_hashable(const std::string& password) {
  return password.size() <= kPasswordBytesMax && !password.contains('\0');
}

bool equal(const std::string& left, const std::string& right) {
  return left.size() == right.size() && CRYPTO_memcmp(left.data(), right.data(), left.size()) == 0;
}

}  // namespace

std::optional<std::string> hash_password(const std::string& password, int cost) {
  if (!is_hashable(password)) return std::nullopt;
  std::array<char, CRYPT_GENSALT_OUTPUT_SIZE> setting{};
  const char* made = crypt_gensalt_rn("$2b$", static_cast<unsigned long>(cost), nullptr, 0,
                                      setting.data(), static_cast<int>(setting.size()));
  CONCLAVE_CHECK(made != nullptr, "the cost of bcrypt is one that the flags allow");
  const std::string hash = hashed(password, made);
  return hash.empty() ? std::nullopt : std::optional(hash);
}

int bcrypt_cost_of(std::string_view hash) {
  constexpr std::size_t kCostAt = 4;  // "$2b$10$…"
  constexpr int kHighestCost = 31;
  if (!hash.starts_with("$2") || hash.size() < kCostAt + 2) return 0;
  const int cost = leading_integer<int>(hash.substr(kCostAt, 2));
  return cost > 0 && cost <= kHighestCost ? cost : 0;
}

PasswordChecker::PasswordChecker() : secret_(random_bytes(32)) {}

std::string PasswordChecker::digest_of(const std::string& password) const {
  Sha256 digest;
  digest.add(secret_);
  digest.add(password);
  return digest.end();
}

bool PasswordChecker::was_accepted(const std::string& digest, const std::string& hash) const {
  const std::lock_guard guard(mutex_);
  const auto accepted = accepted_.find(hash);
  return accepted != accepted_.end() && equal(accepted->second, digest);
}

bool PasswordChecker::knows(const std::string& password, const std::string& hash) const {
  return is_hashable(password) && was_accepted(digest_of(password), hash);
}

bool PasswordChecker::fits(const std::string& password, const std::string& hash) {
  constexpr std::size_t kAcceptedMax = 10000;
  if (!is_hashable(password)) return false;
  const std::string digest = digest_of(password);
  if (was_accepted(digest, hash)) return true;
  if (hash.empty() || !equal(hashed(password, hash), hash)) return false;
  const std::lock_guard guard(mutex_);
  if (accepted_.size() >= kAcceptedMax) accepted_.clear();
  accepted_.insert_or_assign(hash, digest);
  return true;
}

std::string draw_token() {
  constexpr std::string_view kLetters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";
  constexpr std::size_t kLength = 16;
  constexpr unsigned kFairMax = 256 / kLetters.size() * kLetters.size();
  std::string token;
  while (token.size() < kLength) {
    for (const char byte : random_bytes(kLength)) {
      const auto drawn = static_cast<unsigned char>(byte);
      if (drawn < kFairMax && token.size() < kLength) token += kLetters[drawn % kLetters.size()];
    }
  }
  return token;
}

}  // namespace conclave::server
