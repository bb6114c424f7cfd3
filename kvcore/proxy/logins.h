#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/api/auth.pb.h"
#include "conclave/api/outcome.h"

namespace conclave::proxy {

// Gives clients that log in with the same name and password the same token, so that they share
// watches, renewals and answers.
//
// Only the store knows whether a password is still right, so each client is answered by a login at
// the store that began after its own. Those that come while one is under way share the next one.
//
// After a login only a digest of the password is kept, made with a secret of the process.
//
// Threads: the executor's tasks.
class Logins {
 public:
  using Waiter = std::function<void(const api::Outcome& outcome, const std::string& token)>;

  explicit Logins(std::string secret) : secret_(std::move(secret)) {}

  // The digest that stands for a name and a password.
  std::string key_of(std::string_view name, std::string_view password) const;

  std::optional<std::string> token_of(const std::string& key) const;
  // Calls the waiter with the outcome of a login at the store. True: none is under way for this
  // key, so the caller has to begin one.
  bool wait(const std::string& key, const etcdserverpb::AuthenticateRequest& request,
            Waiter waiter);
  // Ends the login under way. If others have come meanwhile, returns their request, with which the
  // caller has to begin the next one.
  std::optional<etcdserverpb::AuthenticateRequest> end(const std::string& key,
                                                       const api::Outcome& outcome,
                                                       const std::string& token);

  void forget(std::string_view token);
  void clear() { tokens_.clear(); }

 private:
  struct Waiters {
    std::vector<Waiter> asked;  // for the login under way
    std::vector<Waiter> later;
    etcdserverpb::AuthenticateRequest request;  // while there are later ones
  };

  const std::string secret_;
  std::map<std::string, std::string> tokens_;  // by key
  std::map<std::string, Waiters> waiters_;
};

}  // namespace conclave::proxy
