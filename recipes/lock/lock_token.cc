#include "conclave/lock/lock_token.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <utility>
#include <variant>
#include <vector>

#include "conclave/base/text/numbers.h"
#include "conclave/base/text/split.h"
#include "conclave/lock/planted_bugs.h"
#include "conclave/machine/operation.h"
#include "conclave/session/await.h"
#include "conclave/session/queue.h"
#include "conclave/session/session_machine.h"
#include "conclave/session/turn/turn_key.h"

namespace conclave::locks {
namespace {

using machine::Clocks;

HolderInfo holder_info_in(const KeyValue& kv) {
  return HolderInfo::decode(kv.value).value_or(HolderInfo());
}

Instant surely_alive_until(Instant sent_at, Duration ttl) {
  return sent_at + ttl - session::default_margin(ttl);
}

// Carries out a TokenRequest, and repeats its steps until the deadline. An operation
// (machine/operation.h).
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
  using Value = Instant;
  using Fact = std::variant<machine::Ended<Value>>;
  using Action = std::variant<machine::SendGet, machine::SendTxn, machine::SendGrant,
                              machine::SendRenew, machine::SendRevoke, Fact>;

  explicit TokenMachine(TokenRequest request)
      : request_(std::move(request)),
        name_(request_.held.key().substr(0, request_.held.key().rfind('/'))) {}

  void start(Clocks clocks);
  void on_get(Clocks clocks, std::uint64_t request, const Result<GetResult>& answer);
  void on_txn(Clocks clocks, std::uint64_t request, const Result<TxnResult>& answer);
  void on_grant(Clocks clocks, const Result<Grant>& answer);
  void on_renew(Clocks clocks, const Result<Renewal>& answer);
  void on_revoke(Clocks clocks, const Result<void>& answer);
  void on_timer(Clocks clocks);

  std::vector<Action> take_actions() { return std::exchange(actions_, {}); }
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
  std::vector<Action> actions_;
};

void TokenMachine::start(Clocks clocks) {
  // Of several grants any may be the one that got through, so this counts from before the first.
  valid_until_ = surely_alive_until(clocks.now, request_.ttl);
  read_keys(clocks.now);
}

void TokenMachine::read_keys(Instant now) {
  found_.clear();
  missing_.clear();
  unread_ = {name_};
  send(now, Step::read);
}

// One request is under way at a time, so answers need no ids.
void TokenMachine::send(Instant now, Step step) {
  step_ = step;
  retry_at_ = Instant::max();
  const Instant deadline = std::min(now + machine::kRequestTimeout, request_.deadline);
  switch (step) {
    case Step::read: {
      Get get{.key = session::sibling_key(unread_.back(), request_.held.key())};
      if (CONCLAVE_PLANTED(stale_token_takes_head) && found_.empty()) {
        get = session::read_queue(name_, SortOrder::ascending, 1);
      }
      actions_.emplace_back(machine::SendGet{0, std::move(get), deadline});
      return;
    }
    case Step::grant:
      actions_.emplace_back(machine::SendGrant{request_.new_lease, request_.ttl, deadline});
      return;
    case Step::write:
      actions_.emplace_back(machine::SendTxn{0, rewriting(), deadline});
      return;
    case Step::renew:
      actions_.emplace_back(machine::SendRenew{found_.front().lease, deadline});
      return;
    case Step::revoke:
      actions_.emplace_back(machine::SendRevoke{found_.front().lease, deadline});
      return;
  }
}

void TokenMachine::on_get(Clocks clocks, std::uint64_t, const Result<GetResult>& answer) {
  if (!answer) return failed(clocks.now, answer.error());
  const std::string name = std::move(unread_.back());
  unread_.pop_back();
  const bool held = !answer->kvs.empty() && answer->kvs.front().lease != 0 &&
                    (answer->kvs.front().create_revision == request_.held.fence().revision ||
                     CONCLAVE_PLANTED(stale_token_takes_head));
  if (name == name_) {
    if (!held) return finish(not_held());
    unread_ = holder_info_in(answer->kvs.front()).names;
    std::erase(unread_, name_);
  }
  if (held) {
    found_.push_back(answer->kvs.front());
  } else {
    missing_ = name;
  }
  if (!unread_.empty()) return send(clocks.now, Step::read);
  act(clocks.now);
}

void TokenMachine::act(Instant now) {
  using Verb = TokenRequest::Verb;
  const Verb verb = request_.verb;
  const HolderInfo info = holder_info_in(found_.front());
  if ((verb == Verb::renew || verb == Verb::release) && info.detached_ttl_s == 0) {
    return finish(Error{Errc::refused, "the lock " + name_ +
                                           " is not detached: the process that holds it renews "
                                           "and releases it"});
  }
  if (verb == Verb::release) return send(now, Step::revoke);
  if (!missing_.empty() && !(verb == Verb::renew && CONCLAVE_PLANTED(renew_ignores_missing))) {
    return finish(not_held());
  }
  if (verb == Verb::renew) return send(now, Step::renew);
  if (verb == Verb::downgrade ? info.shared : info.detached_ttl_s != 0) return finish(valid_until_);
  send(now, verb == Verb::detach && !granted_ ? Step::grant : Step::write);
}

Txn TokenMachine::rewriting() const {
  Txn txn;
  for (const KeyValue& kv : found_) {
    HolderInfo info = holder_info_in(kv);
    LeaseId lease = kv.lease;
    if (request_.verb == TokenRequest::Verb::downgrade) {
      info.shared = true;
    } else {
      info.detached_ttl_s = std::chrono::ceil<std::chrono::seconds>(request_.ttl).count();
      if (!CONCLAVE_PLANTED(detach_keeps_lease)) lease = request_.new_lease;
    }
    if (!CONCLAVE_PLANTED(rewrite_unguarded)) {
      txn.compares.push_back(modified_at(kv.key, kv.mod_revision));
    }
    txn.success.emplace_back(Put{.key = kv.key, .value = info.encode(), .lease = lease});
  }
  return txn;
}

void TokenMachine::on_grant(Clocks clocks, const Result<Grant>& answer) {
  // Nobody else has drawn this id, so an earlier grant of ours has got through.
  if (!answer && !machine::is_lease_taken(answer.error())) {
    return failed(clocks.now, answer.error());
  }
  granted_ = true;
  send(clocks.now, Step::write);
}

void TokenMachine::on_txn(Clocks clocks, std::uint64_t, const Result<TxnResult>& answer) {
  if (!answer) return failed(clocks.now, answer.error());
  if (answer->succeeded) return finish(valid_until_);
  read_keys(clocks.now);
}

void TokenMachine::on_renew(Clocks clocks, const Result<Renewal>& answer) {
  if (!answer) return failed(clocks.now, answer.error());
  finish(surely_alive_until(answer->sent_at, answer->ttl));
}

void TokenMachine::on_revoke(Clocks clocks, const Result<void>& answer) {
  if (!answer && !(uncertain_ && answer.error().code == Errc::not_found)) {
    return failed(clocks.now, answer.error());
  }
  if (missing_.empty()) return finish(clocks.now);
  finish(Error{Errc::not_held, "the lock " + missing_ +
                                   " had been taken away; the token's other locks are released"});
}

void TokenMachine::failed(Instant now, const Error& error) {
  if (error.code == Errc::not_found) return finish(not_held());  // of a lease
  if (!machine::is_transient(error.code)) {
    return finish(uncertain_ ? machine::refused_after_write(error) : error);
  }
  const bool changes = step_ == Step::write || step_ == Step::revoke;
  if (changes && error.code != Errc::unavailable) uncertain_ = true;
  retry_at_ = now + backoff_.next();
  if (retry_at_ < request_.deadline) return;
  finish(
      Error{uncertain_ ? Errc::unknown_outcome : Errc::unavailable, error.message, error.reason});
}

void TokenMachine::on_timer(Clocks clocks) {
  if (clocks.now >= retry_at_) send(clocks.now, step_);
}

Error TokenMachine::not_held() const {
  return {Errc::not_held, "the lock " + (missing_.empty() ? name_ : missing_) +
                              " is not held with fence " +
                              std::to_string(request_.held.fence().revision) +
                              ": it has expired, was released or taken away, or the token is that "
                              "of another lock"};
}

void TokenMachine::finish(Result<Instant> outcome) {
  retry_at_ = Instant::max();
  actions_.emplace_back(Fact(machine::Ended<Value>{std::move(outcome)}));
}

}  // namespace

std::string token_of(const Guard& held) {
  const std::string own = held.key().substr(held.key().rfind('/') + 1);
  return std::to_string(held.fence().revision) + "-" + own.substr(0, own.find('+')) +
         own.substr(own.rfind('-'));
}

Result<Guard> guard_of_token(std::string_view name, std::string_view token) {
  if (name.empty()) return Error{Errc::invalid_argument, "a name must not be empty"};
  if (token.empty()) return Error{Errc::invalid_argument, "the token is empty"};
  const auto fence = parse_integer<std::int64_t>(take_until(token, '-'));
  const auto lease = parse_integer<std::uint64_t>(take_until(token, '-'), 16);
  const auto nonce = parse_integer<std::uint64_t>(token, 16);
  if (!fence || *fence <= 0 || !lease || !nonce) {
    return Error{Errc::invalid_argument,
                 "that is not the token of a lock, which looks like "
                 "41-694d77aa9e38260f-5c1e0b7d93a2f648"};
  }
  const auto id = static_cast<LeaseId>(*lease);
  return Guard(session::contender_key(name, id, session::TurnKind::lock, *nonce), {*fence});
}

void start_token_call(Store& store, TokenRequest request, Handler<Instant> done) {
  const auto driver = std::make_shared<machine::OperationDriver<TokenMachine>>(
      store, std::make_shared<TokenMachine>(std::move(request)), std::move(done));
  driver->start_detached();
}

Result<Instant> token_call(Store& store, TokenRequest request, Timeout timeout) {
  request.deadline = timeout.deadline_from(store.executor().now());
  const WaitLimit limit{.deadline = request.deadline, .is_write = true};
  return session::await<Result<Instant>>(
      store.executor(),
      [&store, request = std::move(request)](Handler<Instant> done) {
        start_token_call(store, request, std::move(done));
      },
      limit);
}

}  // namespace conclave::locks
