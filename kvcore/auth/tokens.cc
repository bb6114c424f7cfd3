#include "conclave/auth/tokens.h"

#include <utility>

#include "conclave/base/text/numbers.h"

namespace conclave::auth {

std::optional<std::uint64_t> Tokens::index_of(std::string_view token) {
  const std::size_t dot = token.find('.');
  if (dot == std::string_view::npos) return std::nullopt;
  return parse_integer<std::uint64_t>(token.substr(dot + 1));
}

void Tokens::add(std::string token, std::string user, Instant now) {
  tokens_.insert_or_assign(std::move(token), Token{std::move(user), now});
}

const std::string* Tokens::use(std::string_view token, Instant now) {
  const auto found = tokens_.find(token);
  if (found == tokens_.end() || now - found->second.last_used >= time_to_live_) return nullptr;
  found->second.last_used = now;
  return &found->second.user;
}

void Tokens::forget(std::string_view user) {
  std::erase_if(tokens_, [user](const auto& token) { return token.second.user == user; });
}

void Tokens::expire(Instant now) {
  if (now < next_expiry_) return;
  next_expiry_ = now + std::chrono::seconds(1);
  std::erase_if(tokens_,
                [&](const auto& token) { return now - token.second.last_used >= time_to_live_; });
}

}  // namespace conclave::auth
