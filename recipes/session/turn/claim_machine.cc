#include "conclave/session/turn/claim_machine.h"

#include <algorithm>

#include "conclave/base/check.h"

namespace conclave::session {

Error malformed_answer() {
  return {Errc::refused, "the server's answer does not match the request"};
}

void ClaimMachine::send(Instant now, Txn txn, std::string queue) {
  retry_at_ = Instant::max();
  pending_ = true;
  actions_.emplace_back(
      SendTxn{++request_, std::move(txn), now + kRequestTimeout, std::move(queue)});
}

void ClaimMachine::on_txn(Moment moment, std::uint64_t request, const Result<TxnResult>& response) {
  if (!pending_ || request != request_) return;
  pending_ = false;
  if (underway() || phase_ == Phase::holding) return on_answer(moment, response);
  if (phase_ != Phase::abandoned) return;
  phase_ = Phase::ended;
  settle_abandoned(response);
}

void ClaimMachine::retry(Instant now, const Error& error) {
  answered_ = false;
  last_error_ = error;
  retry_at_ = now + refusal_.pause(now, error, backoff_.next());
}

void ClaimMachine::cancel() {
  if (underway()) leave({Errc::cancelled, "the wait for " + name_ + " was cancelled"});
}

Error ClaimMachine::timeout_error(const std::string& note) const {
  if (answered_) return {Errc::timed_out, "the wait for " + name_ + " timed out" + note};
  return {Errc::unavailable, last_error_.message, last_error_.reason};
}

// Returns the time of the next retry or the deadline, whichever is first. The driver calls this
// function after each step, so it is also the place to assert that the claim can make progress.
Instant ClaimMachine::timer() const {
  CONCLAVE_CHECK(phase_ != Phase::entering || pending_ || retry_at_ != Instant::max(),
                 "a contender that enters has a request under way, or will send one");
  CONCLAVE_CHECK(phase_ != Phase::abandoned || pending_, "an abandoned wait awaits a response");
  if (underway()) return std::min(retry_at_, ends_at_);
  return phase_ == Phase::holding ? retry_at_ : Instant::max();
}

}  // namespace conclave::session
