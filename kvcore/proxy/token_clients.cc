#include "conclave/proxy/token_clients.h"

#include <chrono>
#include <cstddef>

namespace conclave::proxy {
namespace {

// How long a token is kept without use. Stores forget unused tokens after some minutes.
constexpr Duration kTokenIdleTimeout = std::chrono::seconds(60);
constexpr std::size_t kIdleTokensMax = 4096;

}  // namespace

TokenClient::TokenClient(const Upstream& upstream, const std::string& token)
    : token(token),
      caller(upstream.executor, upstream.endpoints, upstream.dialer, upstream.random,
             {.token = token}),
      renewals(upstream, caller) {}

std::shared_ptr<TokenClient> TokenClients::get(const std::string& token) {
  std::shared_ptr<TokenClient>& found = clients_[token];
  if (found == nullptr) found = std::make_shared<TokenClient>(upstream_, token);
  found->last_used = upstream_.executor.now();
  return found;
}

std::shared_ptr<TokenClient> TokenClients::get(const api::Credentials* credentials) {
  return get(credentials == nullptr ? std::string() : credentials->token);
}

bool TokenClients::was_used_lately(const std::string& token) const {
  const auto found = clients_.find(token);
  return found != clients_.end() &&
         upstream_.executor.now() - found->second->last_used <= kTokenIdleTimeout;
}

void TokenClients::drop_idle() {
  const Instant now = upstream_.executor.now();
  // Anybody can invent tokens, and each gets a TokenClient. So if many exist, drop idle clients.
  const Duration timeout = clients_.size() > kIdleTokensMax ? Duration() : kTokenIdleTimeout;
  std::erase_if(clients_, [now, timeout](const auto& entry) {
    const std::shared_ptr<TokenClient>& each = entry.second;
    // Check the caller too: other clients may still wait for a shared request after the client that
    // started it has left.
    const bool is_idle = each.use_count() == 1 && each->caller.is_idle();
    return is_idle && now - each->last_used > timeout;
  });
}

}  // namespace conclave::proxy
