#include "conclave/session/kept_keys.h"

#include <chrono>

namespace conclave::session {

void KeptKeys::set(const std::string& key, std::optional<std::string> value, Instant deadline,
                   Handler<void> done) {
  if (!value && !wishes_.contains(key)) return done({});
  const auto wish =
      std::make_shared<Wish>(key, std::move(value), std::nullopt, deadline, std::move(done));
  const std::shared_ptr<Wish> former = std::exchange(wishes_[key], wish);
  if (former) {
    wish->stored = former->stored;
    // Report success to the earlier caller, as if its value had been written and then overwritten.
    if (former->done) std::exchange(former->done, nullptr)({});
  }
  write(wish, session_->lease());
}

void KeptKeys::move_to(std::shared_ptr<SessionCore> session) {
  session_ = std::move(session);
  for (const auto& [key, wish] : wishes_) write(wish, session_->lease());
}

// Whether to write the requested value (`wish`) on this lease. After a session is lost, move_to()
// restarts all writes. If no new session will come, this function reports the loss to the caller.
bool KeptKeys::goes_on(const std::shared_ptr<Wish>& wish, LeaseId lease) {
  const auto found = wishes_.find(wish->key);
  if (found == wishes_.end() || found->second != wish || lease != session_->lease()) return false;
  const std::optional<Error> loss = session_->why_lost();
  if (loss && (!is_lasting_ || loss->reason == ErrorReason::session_closed)) settle(*wish, *loss);
  return !loss;
}

void KeptKeys::write(const std::shared_ptr<Wish>& wish, LeaseId lease) {
  gate_.enter([this, wish, lease] {
    if (!goes_on(wish, lease)) return gate_.leave();
    Txn txn{.success = {Delete{.key = wish->key}}};
    if (wish->value) {
      txn.success = {Put{.key = wish->key, .value = *wish->value, .lease = lease}};
    } else {
      // Check that the key is still on our lease, because somebody else may have written it.
      txn.compares = {{.key = wish->key, .target = Compare::Target::lease, .number = lease}};
    }
    txn = order_.ordered(std::move(txn), wish->key);
    const auto answered = [this, wish, lease, txn](const Result<TxnResult>& response) {
      if (goes_on(wish, lease)) on_answer(wish, lease, txn, response);
      gate_.leave();
    };
    session_->store().txn(txn, session_->executor().now() + kRequestTimeout,
                          machine::if_alive(*this, answered));
  });
}

void KeptKeys::on_answer(const std::shared_ptr<Wish>& wish, LeaseId lease, const Txn& sent,
                         const Result<TxnResult>& response) {
  if (response) {
    if (order_.needs_repeat(sent, *response)) return write(wish, lease);
    wish->stored = wish->value;
    return settle(*wish, {});
  }
  Executor& executor = session_->executor();
  // not_found means that the lease is gone, which the session is about to learn.
  const Error& error = response.error();
  const bool may_pass = machine::is_transient(error.code) || error.code == Errc::not_found;
  // Drop a refused value only if its caller is still waiting. The last stored value then applies.
  if (!may_pass && wish->done && executor.now() < wish->deadline) {
    if (wish->value) wish->value = wish->stored;
    settle(*wish, error);
  }
  const Duration pause = refusal_.pause(executor.now(), error, std::chrono::seconds(1));
  executor.run_at(executor.now() + pause,
                  machine::if_alive(*this, [this, wish, lease] { write(wish, lease); }));
}

void KeptKeys::settle(Wish& wish, Result<void> result) {
  if (!wish.value) wishes_.erase(wish.key);
  if (wish.done) std::exchange(wish.done, nullptr)(std::move(result));
}

}  // namespace conclave::session
