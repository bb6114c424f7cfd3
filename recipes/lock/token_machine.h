#pragma once

#include <cstdint>
#include <string>
#include <variant>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/machine/actions.h"
#include "conclave/session/fence.h"
#include "conclave/store/store.h"

namespace conclave::locks {

// Something to be done to a lock that is held, by whoever knows its key and fence.
struct TokenRequest {
  enum class Verb : std::uint8_t { detach, renew, release, downgrade };

  Verb verb = Verb::renew;
  Guard held{};
  Instant deadline{};
  LeaseId new_lease = 0;  // for detach: an id that was never used
  Duration ttl{};         // for detach
};

struct TokenDone {
  // After detach and renew: the time until which the lock is surely held.
  Result<Instant> outcome;
};

using TokenAction = std::variant<machine::SendGet, machine::SendTxn, machine::SendGrant,
                                 machine::SendRenew, machine::SendRevoke, TokenDone>;

// Carries out a TokenRequest, and repeats its steps until the deadline.
//
// It first reads the key, and those of the other names that the key's value lists. A key is used
// once and its fence is compared, so a stale token finds nothing. Then:
//
// - detach grants a lease, and moves the keys to it. They keep their create revisions, and with
//   them their places. The lease has no other keys, ever.
// - renew renews that lease; release revokes it. Both work on a full store.
// - downgrade writes "mode=shared" into the keys.
//
// A write compares the keys' mod revisions as read, so one that arrives late changes nothing. If
// the compare fails, the machine reads again, and sees whether its own write had got through.
class TokenMachine {
 public:
  explicit TokenMachine(TokenRequest request);

  void start(Instant now);
  void on_get(Instant now, std::uint64_t request, const Result<GetResult>& answer);
  void on_txn(Instant now, std::uint64_t request, const Result<TxnResult>& answer);
  void on_grant(Instant now, const Result<Grant>& answer);
  void on_renew(Instant now, const Result<Renewal>& answer);
  void on_revoke(Instant now, const Result<void>& answer);
  void on_timer(Instant now);

  std::vector<TokenAction> take_actions();
  Instant timer() const { return retry_at_; }

 private:
  enum class Step : std::uint8_t { read, grant, write, renew, revoke };

  void read_keys(Instant now);
  void send(Instant now, Step step);
  void act(Instant now);
  Txn rewriting() const;
  void failed(Instant now, const Error& error);
  void finish(Result<Instant> outcome);
  Error not_held() const;

  TokenRequest request_;
  std::string name_;
  Step step_ = Step::read;
  std::vector<std::string> unread_;  // names
  std::vector<KeyValue> found_;
  std::string missing_;  // a name, other than name_, that is not held any more
  Instant valid_until_{};
  bool granted_ = false;
  bool uncertain_ = false;  // a write or a revocation was sent and not answered
  Instant retry_at_ = Instant::max();
  Backoff backoff_ = machine::kRetryBackoff;
  std::vector<TokenAction> actions_;
};

}  // namespace conclave::locks
