#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <variant>
#include <vector>

#include "conclave/api/calls.h"
#include "conclave/auth/tokens.h"
#include "conclave/replica/core.h"

namespace conclave::replica {

// Identifies this member's clients while authentication is on, and checks their rights for calls
// that need no log entry. The state machine checks log entries when it applies them.
class Callers {
 public:
  explicit Callers(Core& core) : core_(core), tokens_(core.options.token_time_to_live) {}

  // Returns the call's credentials, or null for a login, which may still carry an expired token.
  static const api::Credentials* shown_by(const api::AnyCall& call) {
    return std::holds_alternative<api::AuthenticateCall>(call) ? nullptr
                                                               : api::credentials_of(call);
  }
  // Returns the user whom the credentials prove; an empty caller if there are none. Refused if the
  // token is not valid.
  api::Reply<auth::Caller> identify(const api::Credentials* credentials, Instant now);
  // Checks the permissions for a call that this member answers from its applied state.
  api::Reply<void> check(const api::AnyCall& call, Instant now);

  // Whether another member gave the client its token, and this one has not applied that login yet.
  bool is_ahead(const api::Credentials* credentials) const;
  // Calls `go_on` as soon as this member has applied the login behind the token, or when the
  // request times out; at once if too many wait already.
  struct Waiter {
    std::optional<RequestId> id;  // none: it is no call, but creates or cancels a watcher
    const google::protobuf::Message* response;
    std::function<void(Instant)> go_on;
  };
  void wait(const api::Credentials& credentials, Waiter waiter, Instant now);
  void go_on(Instant now);
  // Gives up the call that has this response; false if it does not wait here.
  bool give_up(const google::protobuf::Message* response);

  // Adds or drops tokens as an applied entry demands.
  void applied(const Proposal& proposal, raft::Index index);
  // After a snapshot this member does not know which tokens are valid: clients have to log in
  // again.
  void store_replaced() { tokens_.clear(); }

  // Sets the time at which the next entries are applied.
  void note_time(Instant now) { now_ = now; }
  void tick(Instant now) { tokens_.expire(now); }
  std::size_t callers() const { return waiting_.size(); }
  void expire(Instant now) { go_on(now); }
  void abandon(api::Refusal refusal);

 private:
  struct Waiting {
    raft::Index index;
    Instant deadline;
    Waiter waiter;
  };

  static constexpr std::size_t kWaitingMax = 1000;

  Core& core_;
  auth::Tokens tokens_;
  Instant now_{};
  std::vector<Waiting> waiting_;
};

}  // namespace conclave::replica
