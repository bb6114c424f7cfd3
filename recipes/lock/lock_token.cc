#include "conclave/lock/lock_token.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <utility>
#include <variant>
#include <vector>

#include "conclave/base/check.h"
#include "conclave/base/text/format.h"
#include "conclave/base/text/numbers.h"
#include "conclave/base/text/split.h"
#include "conclave/machine/operation.h"
#include "conclave/session/await.h"
#include "conclave/session/queue.h"
#include "conclave/session/session_machine.h"
#include "conclave/session/turn/key_break.h"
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

// A state machine (machine/operation.h) that carries out a TokenRequest, retrying until a deadline.
//
// The machine first reads the key of each lock that the token covers. It checks the keys' create
// revisions against the token, so that an old token cannot affect a later holder. Then:
//
// - detach grants a new lease and moves the keys to it. The keys keep their places in the queues.
// - renew renews that lease, and release revokes it. Both work even if the store is full.
// - downgrade writes "mode=shared" into the keys.
//
// A write succeeds only if the keys are unchanged since we read them, so a late write is harmless.
// If the keys have changed, we read them again, because our own earlier attempt may have succeeded.
class TokenMachine {
 public:
  using Value = Instant;
  using Fact = std::variant<machine::Ended<Value>>;
  using Action = std::variant<machine::SendGet, machine::SendTxn, machine::SendGrant,
                              machine::SendRenew, machine::SendRevoke, Fact>;

  explicit TokenMachine(TokenRequest request)
      : request_(std::move(request)),
        name_(request_.held.key().substr(0, request_.held.key().rfind('/'))) {}

  void start(Clocks clocks) {
    // Start the TTL now, and not at a retry: a lease grant that times out may still be applied.
    valid_until_ = surely_alive_until(clocks.now, request_.ttl);
    read_keys(clocks.now);
  }

  void on_get(Clocks clocks, std::uint64_t, const Result<GetResult>& response) {
    if (!response) return on_error(clocks.now, response.error());
    const std::string name = std::move(unread_.back());
    unread_.pop_back();
    const bool held = !response->kvs.empty() && response->kvs.front().lease != 0 &&
                      !session::is_broken(response->kvs.front().value) &&
                      response->kvs.front().create_revision == request_.held.fence().revision;
    if (name == name_) {
      if (!held) return finish(not_held());
      unread_ = holder_info_in(response->kvs.front()).names;
      std::erase(unread_, name_);
    }
    if (held) {
      found_.push_back(response->kvs.front());
    } else {
      missing_ = name;
    }
    if (!unread_.empty()) return send(clocks.now, Step::read);
    on_keys_read(clocks.now);
  }

  void on_txn(Clocks clocks, std::uint64_t, const Result<TxnResult>& response) {
    if (!response) return on_error(clocks.now, response.error());
    if (response->succeeded) return finish(valid_until_);
    read_keys(clocks.now);
  }

  void on_grant(Clocks clocks, const Result<Grant>& response) {
    // "Lease exists" means that an earlier attempt succeeded, since nobody else uses this lease id.
    if (!response && !machine::is_lease_taken(response.error())) {
      return on_error(clocks.now, response.error());
    }
    granted_ = true;
    send(clocks.now, Step::write);
  }

  void on_renew(Clocks clocks, const Result<Renewal>& response) {
    if (!response) return on_error(clocks.now, response.error());
    finish(surely_alive_until(response->sent_at, response->ttl));
  }

  void on_revoke(Clocks clocks, const Result<void>& response) {
    if (!response && !(uncertain_ && response.error().code == Errc::not_found)) {
      return on_error(clocks.now, response.error());
    }
    if (missing_.empty()) return finish(clocks.now);
    finish(Error{Errc::not_held, "the lock " + missing_ +
                                     " had been taken away; the token's other locks are released"});
  }

  void on_timer(Clocks clocks) {
    if (clocks.now >= retry_at_) send(clocks.now, step_);
  }

  std::vector<Action> take_actions() { return std::exchange(actions_, {}); }
  Instant timer() const { return retry_at_; }
  Instant last_deadline() const { return request_.deadline; }

 private:
  enum class Step : std::uint8_t { read, grant, write, renew, revoke };

  void read_keys(Instant now) {
    found_.clear();
    missing_.clear();
    unread_ = {name_};
    send(now, Step::read);
  }

  // Only one request is in flight at a time, so requests need no ids.
  void send(Instant now, Step step) {
    if (step != Step::read) check_keys_for(step);
    step_ = step;
    retry_at_ = Instant::max();
    const Instant deadline = std::min(now + machine::kRequestTimeout, request_.deadline);
    const auto emit = [this](Action action) { actions_.push_back(std::move(action)); };
    switch (step) {
      case Step::read: {
        Get get{.key = session::sibling_key(unread_.back(), request_.held.key())};
        return emit(machine::SendGet{0, std::move(get), deadline});
      }
      case Step::grant:
        return emit(machine::SendGrant{request_.new_lease, request_.ttl, deadline});
      case Step::write:
        return emit(machine::SendTxn{0, rewrite_txn(), deadline});
      case Step::renew:
        return emit(machine::SendRenew{found_.front().lease, deadline});
      case Step::revoke:
        return emit(machine::SendRevoke{found_.front().lease, deadline});
    }
  }

  void check_keys_for(Step step) const {
    const auto has_fence = [this](const KeyValue& kv) {
      return kv.create_revision == request_.held.fence().revision;
    };
    CONCLAVE_CHECK(!found_.empty() && std::ranges::all_of(found_, has_fence),
                   "a token acts only on keys that have its fence");
    CONCLAVE_CHECK(missing_.empty() || step == Step::revoke,
                   "a token that has lost a lock can only release the others");
  }

  void on_keys_read(Instant now) {
    using Verb = TokenRequest::Verb;
    const Verb verb = request_.verb;
    const HolderInfo info = holder_info_in(found_.front());
    if ((verb == Verb::renew || verb == Verb::release) && info.detached_ttl_s == 0) {
      return finish(Error{Errc::refused, "the lock " + name_ +
                                             " is not detached: the process that holds it renews "
                                             "and releases it"});
    }
    if (verb == Verb::release) return send(now, Step::revoke);
    if (!missing_.empty()) return finish(not_held());
    if (verb == Verb::renew) return send(now, Step::renew);
    const bool is_done = verb == Verb::downgrade ? info.shared : info.detached_ttl_s != 0;
    if (is_done) return finish(valid_until_);
    send(now, verb == Verb::detach && !granted_ ? Step::grant : Step::write);
  }

  Txn rewrite_txn() const {
    Txn txn;
    for (const KeyValue& kv : found_) {
      HolderInfo info = holder_info_in(kv);
      LeaseId lease = kv.lease;
      if (request_.verb == TokenRequest::Verb::downgrade) {
        info.shared = true;
      } else {
        info.detached_ttl_s = std::chrono::ceil<std::chrono::seconds>(request_.ttl).count();
        lease = request_.new_lease;
      }
      txn.compares.push_back(modified_at(kv.key, kv.mod_revision));
      txn.success.emplace_back(Put{.key = kv.key, .value = info.encode(), .lease = lease});
    }
    return txn;
  }

  void on_error(Instant now, const Error& error) {
    if (error.code == Errc::not_found) return finish(not_held());  // the lease has expired
    if (!machine::is_transient(error.code)) {
      return finish(uncertain_ ? machine::refused_after_write(error) : error);
    }
    const bool changes = step_ == Step::write || step_ == Step::revoke;
    if (changes && machine::may_have_been_applied(error)) uncertain_ = true;
    retry_at_ = now + backoff_.next();
    if (retry_at_ < request_.deadline) return;
    const Errc code = uncertain_ ? Errc::unknown_outcome : Errc::unavailable;
    finish(Error{code, error.message, error.reason});
  }

  void finish(Result<Instant> outcome) {
    retry_at_ = Instant::max();
    actions_.emplace_back(Fact(machine::Ended<Value>{std::move(outcome)}));
  }

  Error not_held() const {
    return {Errc::not_held,
            formatted("the lock {} is not held with fence {}: it has expired, was released or "
                      "taken away, or the token is that of another lock",
                      missing_.empty() ? name_ : missing_, request_.held.fence().revision)};
  }

  TokenRequest request_;
  std::string name_;
  Step step_ = Step::read;
  std::vector<std::string> unread_;  // the names of the locks whose keys are still to be read
  std::vector<KeyValue> found_;
  std::string missing_;  // the name of a lock that the token covers but no longer holds, or empty
  Instant valid_until_{};
  bool granted_ = false;
  bool uncertain_ = false;  // a write or a revoke got no response, and might still take effect
  Instant retry_at_ = Instant::max();
  Backoff backoff_ = machine::kRetryBackoff;
  std::vector<Action> actions_;
};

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
  driver->keep_alive();
  driver->start();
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
