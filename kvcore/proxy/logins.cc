#include "conclave/proxy/logins.h"

#include <utility>

#include <openssl/sha.h>

#include "conclave/base/bytes.h"
#include "conclave/base/check.h"

namespace conclave::proxy {
namespace {

constexpr std::size_t kTokensMax = 100'000;

}  // namespace

std::string Logins::key_of(std::string_view name, std::string_view password) const {
  std::string text = secret_;
  append_le(text, static_cast<std::uint64_t>(name.size()));
  text += name;
  text += password;
  std::string digest(SHA256_DIGEST_LENGTH, '\0');
  CONCLAVE_CHECK(SHA256(reinterpret_cast<const unsigned char*>(text.data()), text.size(),
                        reinterpret_cast<unsigned char*>(digest.data())) != nullptr,
                 "OpenSSL makes no digest");
  return digest;
}

std::optional<std::string> Logins::token_of(const std::string& key) const {
  const auto found = tokens_.find(key);
  return found == tokens_.end() ? std::nullopt : std::optional(found->second);
}

bool Logins::wait(const std::string& key, const etcdserverpb::AuthenticateRequest& request,
                  Waiter waiter) {
  const auto [found, is_first] = waiters_.try_emplace(key);
  Waiters& waiters = found->second;
  if (!is_first && waiters.later.empty()) waiters.request = request;
  (is_first ? waiters.asked : waiters.later).push_back(std::move(waiter));
  return is_first;
}

std::optional<etcdserverpb::AuthenticateRequest> Logins::end(const std::string& key,
                                                             const api::Outcome& outcome,
                                                             const std::string& token) {
  if (outcome) {
    if (tokens_.size() >= kTokensMax) tokens_.clear();
    tokens_[key] = token;
  }
  Waiters ended = std::move(waiters_.at(key));
  waiters_.erase(key);
  const bool has_next = !ended.later.empty();
  if (has_next) waiters_[key].asked = std::move(ended.later);
  for (const Waiter& waiter : ended.asked) waiter(outcome, token);
  return has_next ? std::optional(std::move(ended.request)) : std::nullopt;
}

void Logins::forget(std::string_view token) {
  std::erase_if(tokens_, [token](const auto& each) { return each.second == token; });
}

}  // namespace conclave::proxy
