#pragma once

#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>

namespace conclave::server {

// Hashes a password with bcrypt, which takes tens of milliseconds on purpose. Returns nothing if
// the password cannot be hashed because it is longer than 72 bytes or contains a zero byte.
std::optional<std::string> hash_password(const std::string& password, int cost);

// The cost that a hash of bcrypt states; 0 for any other text.
int bcrypt_cost_of(std::string_view hash);

// Compares passwords with their hashes. For a password that has matched before it compares a fast
// digest instead, so that clients that log in again and again, or all at once, need not wait for
// bcrypt.
//
// Thread-safe.
class PasswordChecker {
 public:
  PasswordChecker();

  bool fits(const std::string& password, const std::string& hash);
  // Whether the password has matched this hash before, so that fits() is quick.
  bool knows(const std::string& password, const std::string& hash) const;

 private:
  std::string digest_of(const std::string& password) const;
  bool was_accepted(const std::string& digest, const std::string& hash) const;

  const std::string secret_;  // of this process
  mutable std::mutex mutex_;
  std::unordered_map<std::string, std::string>
      accepted_;  // the digest of the password, by its hash
};

// Makes a new random token that cannot be guessed.
std::string draw_token();

}  // namespace conclave::server
