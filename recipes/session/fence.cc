#include "conclave/session/fence.h"

#include <utility>
#include <variant>

#include "conclave/machine/own_thread.h"
#include "conclave/session/store_calls.h"
#include "conclave/session/turn/claim_machine.h"
#include "conclave/store/async_call.h"
#include "conclave/store/store.h"

namespace conclave {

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

}  // namespace conclave
