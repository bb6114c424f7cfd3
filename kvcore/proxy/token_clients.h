#pragma once

#include <map>
#include <memory>
#include <string>

#include "conclave/api/credentials.h"
#include "conclave/client/core/caller.h"
#include "conclave/proxy/renewals.h"
#include "conclave/proxy/upstream.h"

namespace conclave::proxy {

// Calls the store on behalf of all clients that use the same auth token, which may be empty.
struct TokenClient {
  TokenClient(const Upstream& upstream, const std::string& token);

  const std::string token;
  client::Caller caller;
  Renewals renewals;
  Instant last_used{};
};

// Keeps a TokenClient for each auth token in use. Use this class only in the executor's tasks.
class TokenClients {
 public:
  explicit TokenClients(const Upstream& upstream) : upstream_(upstream) {}

  // Both overloads create the TokenClient if necessary, and mark the token as used.
  std::shared_ptr<TokenClient> get(const std::string& token);
  std::shared_ptr<TokenClient> get(const api::Credentials* credentials);

  bool was_used_lately(const std::string& token) const;
  // Call it once a second.
  void drop_idle();

 private:
  const Upstream upstream_;
  std::map<std::string, std::shared_ptr<TokenClient>> clients_;
};

}  // namespace conclave::proxy
