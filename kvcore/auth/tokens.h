#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "conclave/base/clock.h"

namespace conclave::auth {

// One member's table of the tokens issued for password logins. A token expires when this member has
// not seen it for `time_to_live`, when the process exits, or when its user is deleted or gets a new
// password. The client then logs in again.
//
// The last part of a token is the index of the log entry that announced it, such as 17 in
// "kTcjmWUeXbhCOGLa.17". If a member does not know a token, the index says whether the member has
// not applied that entry yet, or the token has ended.
class Tokens {
 public:
  explicit Tokens(Duration time_to_live) : time_to_live_(time_to_live) {}

  // The index in the token; nothing if the token has another form.
  static std::optional<std::uint64_t> index_of(std::string_view token);

  void add(std::string token, std::string user, Instant now);
  // The user who got this token, or null if the token is not known. Each use extends its life.
  const std::string* use(std::string_view token, Instant now);

  void forget(std::string_view user);
  void clear() { tokens_.clear(); }
  // Drops the tokens that have ended. Call it regularly.
  void expire(Instant now);

  std::size_t size() const { return tokens_.size(); }

 private:
  struct Token {
    std::string user;
    Instant last_used;
  };

  const Duration time_to_live_;
  std::map<std::string, Token, std::less<>> tokens_;
  Instant next_expiry_{};
};

}  // namespace conclave::auth
