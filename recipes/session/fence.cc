#include "conclave/session/fence.h"

#include <utility>
#include <variant>

#include "conclave/machine/own_thread.h"
#include "conclave/session/await.h"
#include "conclave/session/store_calls.h"
#include "conclave/session/turn/claim.h"
#include "conclave/session/turn/claim_machine.h"
#include "conclave/store/async_call.h"
#include "conclave/store/store.h"

namespace conclave {
namespace {

Error nothing_to_release() {
  return {Errc::invalid_argument,
          "commit_and_release() needs the txn() of a lock or a leadership; use commit()"};
}

}  // namespace

GuardedTxn& GuardedTxn::when(Compare compare) {
  inner_.compares.push_back(std::move(compare));
  return *this;
}

GuardedTxn& GuardedTxn::then(Op operation) {
  inner_.success.push_back(std::move(operation));
  return *this;
}

GuardedTxn& GuardedTxn::otherwise(Op operation) {
  inner_.failure.push_back(std::move(operation));
  return *this;
}

Txn GuardedTxn::build() const {
  Txn txn;
  txn.compares.push_back(guard_.compare());
  for (const Guard& other : others_) txn.compares.push_back(other.compare());
  // The caller's transaction is nested: so a failed guard and a failed condition can be told apart,
  // and neither of its branches runs without the guard.
  txn.success.emplace_back(inner_);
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
  if (!inner->succeeded && inner_.failure.empty()) {
    return Error{Errc::mismatch, "a condition did not hold; nothing was written"};
  }
  // On the wire, a nested answer has no revision of its own.
  inner->revision = answer->revision;
  return std::move(*inner);
}

Result<TxnResult> GuardedTxn::commit(Timeout timeout) const {
  return read(session::commit(*store_, build(), timeout.length()));
}

void GuardedTxn::async_commit(AsyncOptions options, Handler<TxnResult> done) const {
  Executor& executor = store_->executor();
  const Instant deadline = options.deadline.value_or(executor.now() + std::chrono::seconds(5));
  const auto start = [self = *this, deadline](Handler<TxnResult> finish) {
    machine::mark_own_thread(self.store_->executor());
    self.store_->txn(self.build(), deadline,
                     [self, finish = std::move(finish)](Result<TxnResult> answer) {
                       finish(self.read(std::move(answer)));
                     });
  };
  const Errc if_under_way = is_read_only(inner_) ? Errc::cancelled : Errc::unknown_outcome;
  call_with_handler<TxnResult>(executor, std::move(options.stop), if_under_way, start,
                               std::move(done));
}

Result<TxnResult> GuardedTxn::commit_and_release(Timeout timeout) const {
  if (!claim_) return nothing_to_release();
  const Instant deadline = timeout.deadline_from(store_->executor().now());
  if (machine::is_own_thread(store_->executor())) {
    async_commit_and_release({.deadline = deadline}, [](const Result<TxnResult>&) {});
    return machine::background_error("the commit");
  }
  claim_->announce_release();
  auto start = [claim = claim_, txn = build(), deadline](Handler<TxnResult> finish) mutable {
    claim->commit_and_release(std::move(txn), deadline, std::move(finish));
  };
  return read(session::await_giving_back<TxnResult>(*store_, std::move(start), deadline,
                                                    Patience::kUsualSlack));
}

void GuardedTxn::async_commit_and_release(AsyncOptions options, Handler<TxnResult> done) const {
  Executor& executor = store_->executor();
  const Instant deadline = options.deadline.value_or(executor.now() + std::chrono::seconds(5));
  if (claim_) claim_->announce_release();
  auto start = [&executor, claim = claim_, txn = build(),
                deadline](Handler<TxnResult> finish) mutable {
    machine::mark_own_thread(executor);
    if (!claim) return finish(nothing_to_release());
    claim->commit_and_release(std::move(txn), deadline, std::move(finish));
  };
  auto finish = [self = *this, deadline, done = std::move(done)](Result<TxnResult> answer) {
    const bool is_unsent = !answer && answer.error().code == Errc::cancelled;
    if (is_unsent && self.claim_) self.claim_->end_hold(deadline, [] {});
    done(self.read(std::move(answer)));
  };
  call_with_handler<TxnResult>(executor, std::move(options.stop), Errc::unknown_outcome,
                               std::move(start), std::move(finish));
}

}  // namespace conclave
