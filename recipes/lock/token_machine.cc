#include "conclave/lock/token_machine.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "conclave/lock/planted_bugs.h"
#include "conclave/session/queue.h"
#include "conclave/session/session_machine.h"
#include "conclave/session/turn/turn_key.h"

namespace conclave::locks {
namespace {

HolderInfo holder_info_in(const KeyValue& kv) {
  return HolderInfo::decode(kv.value).value_or(HolderInfo());
}

Instant surely_alive_until(Instant sent_at, Duration ttl) {
  return sent_at + ttl - session::default_margin(ttl);
}

}  // namespace

TokenMachine::TokenMachine(TokenRequest request)
    : request_(std::move(request)),
      name_(request_.held.key().substr(0, request_.held.key().rfind('/'))) {}

void TokenMachine::start(Instant now) {
  // Of several grants any may be the one that got through, so this counts from before the first.
  valid_until_ = surely_alive_until(now, request_.ttl);
  read_keys(now);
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
      Get get = session::read_key(session::sibling_key(unread_.back(), request_.held.key()));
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

void TokenMachine::on_get(Instant now, std::uint64_t, const Result<GetResult>& answer) {
  if (!answer) return failed(now, answer.error());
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
  if (!unread_.empty()) return send(now, Step::read);
  act(now);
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

void TokenMachine::on_grant(Instant now, const Result<Grant>& answer) {
  // Nobody else has drawn this id, so an earlier grant of ours has got through.
  if (!answer && !machine::is_lease_taken(answer.error())) {
    return failed(now, answer.error());
  }
  granted_ = true;
  send(now, Step::write);
}

void TokenMachine::on_txn(Instant now, std::uint64_t, const Result<TxnResult>& answer) {
  if (!answer) return failed(now, answer.error());
  if (answer->succeeded) return finish(valid_until_);
  read_keys(now);
}

void TokenMachine::on_renew(Instant now, const Result<Renewal>& answer) {
  if (!answer) return failed(now, answer.error());
  finish(surely_alive_until(answer->sent_at, answer->ttl));
}

void TokenMachine::on_revoke(Instant now, const Result<void>& answer) {
  if (!answer && !(uncertain_ && answer.error().code == Errc::not_found)) {
    return failed(now, answer.error());
  }
  if (missing_.empty()) return finish(now);
  finish(Error{Errc::not_held, "the lock " + missing_ +
                                   " had been taken away; the token's other locks are released"});
}

void TokenMachine::failed(Instant now, const Error& error) {
  if (error.code == Errc::not_found) return finish(not_held());  // of a lease
  if (!machine::is_transient(error.code)) return finish(error);
  const bool changes = step_ == Step::write || step_ == Step::revoke;
  if (changes && error.code != Errc::unavailable) uncertain_ = true;
  retry_at_ = now + backoff_.next();
  if (retry_at_ < request_.deadline) return;
  finish(
      Error{uncertain_ ? Errc::unknown_outcome : Errc::unavailable, error.message, error.reason});
}

void TokenMachine::on_timer(Instant now) {
  if (now >= retry_at_) send(now, step_);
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
  actions_.emplace_back(TokenDone{std::move(outcome)});
}

std::vector<TokenAction> TokenMachine::take_actions() {
  return std::exchange(actions_, {});
}

}  // namespace conclave::locks
