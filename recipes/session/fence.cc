#include "conclave/session/fence.h"

#include <atomic>
#include <utility>
#include <variant>

#include "conclave/machine/own_thread.h"
#include "conclave/session/await.h"
#include "conclave/session/own_hold.h"
#include "conclave/session/store_calls.h"
#include "conclave/session/turn/claim.h"
#include "conclave/session/turn/claim_machine.h"
#include "conclave/session/turn/key_break.h"
#include "conclave/session/turn/turn_key.h"
#include "conclave/store/async_call.h"
#include "conclave/store/reads.h"
#include "conclave/store/store.h"

namespace conclave {
namespace {

Error nothing_to_release() {
  return {Errc::invalid_argument,
          "commit_and_release() works only for a lock, or for a term from an Election, and not for "
          "a Candidate's term, a permit, a shard or a task; use commit()"};
}

Instant deadline_of(const CallOptions& options, Store& store) {
  const Timeout timeout = options.timeout.value_or(std::chrono::seconds(5));
  return timeout.deadline_from(store.executor().now());
}

void raise_to(std::atomic<std::int64_t>& revision, std::int64_t least) {
  for (std::int64_t old = revision; old < least && !revision.compare_exchange_weak(old, least);) {
  }
}

// A writer's guard fails if its key was rewritten, and a last commit cannot be repeated. So only a
// downgrade may fail it. The release itself keeps late writes out.
Txn as_last(Txn txn, const session::Claim* claim) {
  Compare& guard = txn.compares.front();
  if (claim != nullptr && !claim->is_downgraded && guard.target == Compare::Target::mod_revision)
    guard = claim->guard().compare();
  return txn;
}

}  // namespace

// Chooses the requests of one commit, so that a late write cannot replace a newer one. Each request
// is guarded by the mod revision of the holder's key. If a write got no answer, the next one first
// rewrites that key, and so makes the late write's guard fail.
class GuardedTxn::Commit {
 public:
  explicit Commit(GuardedTxn txn)
      : txn_(std::move(txn)), revision_(is_ordered() ? seen_revision().load() : 0) {
    // A downgrade must fail a writer's transaction, even if the claim has seen it since.
    if (is_of_writer()) revision_ = txn_.guard_.compare().number;
  }

  Txn next_request() {
    Txn request = txn_.build();
    if (!is_ordered()) return request;
    const std::string& key = txn_.guard_.key();
    request.compares.front() = modified_at(key, revision_);
    request.failure.emplace_back(Get{.key = key});
    rewrites_key_ = is_write_ && revision_ <= unanswered_revision();
    if (rewrites_key_)
      request.success = {Put{.key = key, .ignore_value = true, .ignore_lease = true}};
    return request;
  }

  // Returns false if the commit needs another request.
  bool ends_with(const Result<TxnResult>& answer) {
    if (!is_ordered()) return true;
    if (!answer && answer.error().code == Errc::unknown_outcome)
      raise_to(unanswered_revision(), revision_);
    if (!answer || (answer->succeeded ? !rewrites_key_ : !was_only_rewritten(key_at(*answer, 0))))
      return true;
    revision_ = answer->succeeded ? answer->revision : key_at(*answer, 0).mod_revision;
    raise_to(seen_revision(), revision_);
    return false;
  }

  static void send(const std::shared_ptr<Commit>& commit, const std::stop_token& stop,
                   Instant deadline, Handler<TxnResult> done) {
    Store& store = *commit->txn_.store_;
    const auto start = [&store, commit, deadline](Handler<TxnResult> finish) {
      machine::mark_own_thread(store.executor());
      store.txn(commit->next_request(), deadline, std::move(finish));
    };
    const Errc if_under_way = commit->is_write_ ? Errc::unknown_outcome : Errc::cancelled;
    call_with_handler<TxnResult>(store.executor(), stop, if_under_way, start,
                                 [=, done = std::move(done)](Result<TxnResult> answer) {
                                   if (!commit->ends_with(answer))
                                     return send(commit, stop, deadline, done);
                                   done(commit->txn_.read(std::move(answer)));
                                 });
  }

 private:
  bool is_ordered() const { return txn_.claim_ || txn_.order_; }
  std::atomic<std::int64_t>& seen_revision() const {
    return txn_.claim_ ? txn_.claim_->seen_revision : txn_.order_->seen_revision;
  }
  std::atomic<std::int64_t>& unanswered_revision() const {
    return txn_.claim_ ? txn_.claim_->unanswered_revision : txn_.order_->unanswered_revision;
  }
  bool is_of_writer() const {
    return txn_.guard_.compare().target == Compare::Target::mod_revision;
  }
  bool was_only_rewritten(const KeyValue& own) const {
    if (own.create_revision != txn_.guard_.fence().revision || own.mod_revision == revision_)
      return false;
    const bool is_shared = session::is_reader(own.key.substr(0, own.key.rfind('/') + 1), own);
    return !is_of_writer() || (own.lease != 0 && !is_shared && !session::is_broken(own.value));
  }

  const GuardedTxn txn_;
  const bool is_write_ = !is_read_only(txn_.steps_);
  std::int64_t revision_;
  bool rewrites_key_ = false;
};

Txn GuardedTxn::build() const {
  Txn txn;
  txn.compares.push_back(guard_.compare());
  for (const Guard& other : others_) txn.compares.push_back(other.compare());
  // The caller's transaction is nested: so a failed guard and a failed condition can be told apart,
  // and neither of its branches runs without the guard.
  txn.success.emplace_back(steps_);
  return txn;
}

Result<TxnResult> GuardedTxn::read(Result<TxnResult> answer) const {
  if (!answer) return answer;
  if (!answer->succeeded) {
    const std::string what = others_.empty() ? guard_.key() : "one of the locks";
    return Error{Errc::not_held, what + " is not held any more; nothing was written"};
  }
  if (answer->results.size() != 1) return session::malformed_answer();
  TxnResult* inner = std::get_if<TxnResult>(&answer->results.front());
  if (inner == nullptr) return session::malformed_answer();
  if (!inner->succeeded && steps_.failure.empty()) {
    return Error{Errc::mismatch, "a condition did not hold; nothing was written"};
  }
  // On the wire, a nested answer has no revision of its own.
  inner->revision = answer->revision;
  return std::move(*inner);
}

Result<TxnResult> GuardedTxn::commit(const CallOptions& options) const {
  std::optional<session::ScopedCallLimit> limit;
  if (options.stop.stop_possible()) limit.emplace(std::nullopt, options.stop);
  const Instant deadline = deadline_of(options, *store_);
  for (Commit steps(*this);;) {
    Result<TxnResult> answer =
        session::commit(*store_, steps.next_request(), deadline - store_->executor().now());
    if (steps.ends_with(answer)) return read(std::move(answer));
  }
}

void GuardedTxn::async_commit(AsyncOptions options, Handler<TxnResult> done) const {
  const Instant deadline =
      options.deadline.value_or(store_->executor().now() + std::chrono::seconds(5));
  Commit::send(std::make_shared<Commit>(*this), options.stop, deadline, std::move(done));
}

Result<TxnResult> GuardedTxn::commit_and_release(const CallOptions& options) const {
  if (!claim_ || !claim_->allows_last_commit()) return nothing_to_release();
  if (level_ && level_->leave()) return commit(options);
  const Instant deadline = deadline_of(options, *store_);
  if (machine::is_own_thread(store_->executor())) {
    async_commit_and_release({.deadline = deadline}, [](const Result<TxnResult>&) {});
    return machine::background_error("the commit");
  }
  claim_->announce_release();
  auto start = [claim = claim_, txn = as_last(build(), claim_.get()),
                deadline](Handler<TxnResult> finish) mutable {
    claim->commit_and_release(std::move(txn), deadline, std::move(finish));
  };
  return read(session::await_giving_back<TxnResult>(*store_, std::move(start), deadline,
                                                    Patience::kUsualSlack, options.stop));
}

void GuardedTxn::async_commit_and_release(AsyncOptions options, Handler<TxnResult> done) const {
  if (level_ && level_->leave()) return async_commit(std::move(options), std::move(done));
  Executor& executor = store_->executor();
  const Instant deadline = options.deadline.value_or(executor.now() + std::chrono::seconds(5));
  const auto claim = claim_ && claim_->allows_last_commit() ? claim_ : nullptr;
  if (claim) claim->announce_release();
  auto start = [&executor, claim, txn = as_last(build(), claim.get()),
                deadline](Handler<TxnResult> finish) mutable {
    machine::mark_own_thread(executor);
    if (!claim) return finish(nothing_to_release());
    claim->commit_and_release(std::move(txn), deadline, std::move(finish));
  };
  auto finish = [self = *this, claim, deadline, done = std::move(done)](Result<TxnResult> answer) {
    const bool is_unsent = !answer && answer.error().code == Errc::cancelled;
    if (is_unsent && claim) claim->end_hold(deadline, [] {});
    done(self.read(std::move(answer)));
  };
  call_with_handler<TxnResult>(executor, std::move(options.stop), Errc::unknown_outcome,
                               std::move(start), std::move(finish));
}

}  // namespace conclave
