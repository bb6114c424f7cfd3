#include "conclave/semaphore/permit.h"

#include <utility>
#include <variant>

#include "conclave/semaphore/entries.h"
#include "conclave/semaphore/permit_terms.h"
#include "conclave/semaphore/semaphore_calls.h"
#include "conclave/session/fields.h"
#include "conclave/session/turn/claim.h"
#include "conclave/session/turn/claim_wait.h"
#include "conclave/session/write_order.h"

namespace conclave {
namespace {

using semaphore::RunEnd;

// "…/c/ID" becomes "…/r/ID". An encoded id has no slash.
std::string run_key_of(std::string checkpoint_key) {
  checkpoint_key.at(checkpoint_key.rfind('/') - 1) = 'r';
  return checkpoint_key;
}

// The holder of a transient semaphore may have no stored run yet. Its checkpoint needs one, by
// which the next holder takes it up, and an operator can remove it.
GuardedTxn with_checkpoint(GuardedTxn txn, const std::string& key, std::string bytes,
                           const std::optional<HolderInfo>& transient_holder) {
  txn.then(Put{.key = key, .value = std::move(bytes)});
  if (transient_holder) {
    const Put run{.key = run_key_of(key),
                  .value = semaphore::Run{.info = *transient_holder}.encode()};
    txn.then(Txn{.compares = {absent(run.key)}, .success = {run}});
  }
  return txn;
}

}  // namespace

Permit::Permit(std::shared_ptr<session::Claim> claim, std::shared_ptr<semaphore::PermitTerms> terms)
    : Holding(std::move(claim)), terms_(std::move(terms)) {
  if (!terms_->id_lock) return;
  terms_->handle_gone = std::stop_source();
  // The handler also runs after a release. So a lost handle does not keep its own successor out.
  async_lost({.stop = terms_->handle_gone.get_token()},
             [lock = terms_->id_lock](const Result<void>&) { session::release_quietly(lock); });
}

Permit& Permit::operator=(Permit&& other) noexcept {
  if (this != &other) {
    leave_unfinished();
    Holding::operator=(std::move(other));
    terms_ = std::move(other.terms_);
  }
  return *this;
}

Permit::~Permit() {
  leave_unfinished();
}

void Permit::leave_unfinished() {
  if (!terms_ || is_releasing()) return;
  static_cast<void>(keep_run_if_lost());
  // No later holder can resume a run that has no id.
  if (!terms_->checkpoint_key.empty()) terms_->run_end = RunEnd::unfinished;
  if (!valid() || !terms_->demand.durable) return;
  let_go();
  session::release_quietly(terms_->id_lock);
  terms_->handle_gone.request_stop();
}

// The loss may be why the holder has stopped. Its key can still exist, so the guard does not help.
Result<void> Permit::keep_run_if_lost() {
  if (!terms_ || valid() || is_releasing()) return {};
  terms_->run_end = RunEnd::unfinished;
  const std::optional<Error> loss = why_lost();
  return loss ? *loss : Result<void>();
}

Result<void> Permit::end(Timeout timeout) {
  const Result<void> held = keep_run_if_lost();
  const Result<void> released = give_back(timeout);
  return released ? held : released;
}

void Permit::async_end(Handler<void> done) {
  Holding::async_release([held = keep_run_if_lost(), done = std::move(done)](
                             const Result<void>& released) { done(released ? held : released); });
}

void Permit::pause_run() {
  if (!terms_ || is_releasing() || terms_->run_end != RunEnd::finished) return;
  const bool is_good = valid() && !terms_->has_failed(store().executor().wall_clock_ms());
  terms_->run_end = is_good ? RunEnd::paused : RunEnd::unfinished;
}

Result<void> Permit::release(Timeout timeout) {
  if (!valid() || terms_->run_end != RunEnd::finished) return end(timeout);
  const Executor& executor = store().executor();
  const bool has_failed = terms_->has_failed(executor.wall_clock_ms());
  if (!has_failed && terms_->own.timer.empty()) return end(timeout);
  const Instant began = executor.now();
  // If it cannot be counted now, the run stays, and counts as that of a holder that has died.
  if (!semaphore::count_failures(store(), terms_->demand.name, timeout.length() / 2)) {
    terms_->run_end = has_failed ? RunEnd::unfinished : RunEnd::finished_if_in_time;
  }
  return end(timeout.deadline_from(began) - executor.now());
}

void Permit::async_release(Handler<void> done) {
  if (valid()) {
    // The run stays, so that the next contender counts its failure.
    if (terms_->has_failed(store().executor().wall_clock_ms())) {
      terms_->run_end = RunEnd::unfinished;
    } else if (!terms_->own.timer.empty() && terms_->run_end == RunEnd::finished) {
      terms_->run_end = RunEnd::finished_if_in_time;
    }
  }
  async_end(std::move(done));
}

Result<void> Permit::release_paused(Timeout timeout) {
  pause_run();
  return end(timeout);
}

void Permit::async_release_paused(Handler<void> done) {
  pause_run();
  async_end(std::move(done));
}

Result<void> Permit::release_unused(Timeout timeout) {
  if (valid() && terms_->taken_over_from) {
    leave_unfinished();
    return {};
  }
  if (valid()) terms_->run_end = RunEnd::unused;
  return end(timeout);
}

void Permit::heartbeat(Timeout within) const {
  expect_heartbeat(within, [terms = terms_] { terms->run_end = RunEnd::unfinished; });
}

std::int64_t Permit::weight() const {
  return terms_->own.weight;
}
std::int64_t Permit::slot() const {
  return terms_->own.slot;
}
bool Permit::taken_up() const {
  return terms_->taken_up;
}

std::optional<HolderInfo> Permit::taken_over_from() const {
  return terms_->taken_over_from;
}

Result<std::optional<std::string>> Permit::checkpoint() const {
  if (terms_->checkpoint_key.empty()) return std::optional<std::string>();
  return semaphore::read_checkpoint(txn(), terms_->checkpoint_key);
}

Result<void> Permit::save_checkpoint(std::string bytes) {
  if (terms_->checkpoint_key.empty()) {
    return Error{Errc::invalid_argument, "id must be given to a permit that has a checkpoint"};
  }
  if (Result<void> good = semaphore::check_checkpoint(bytes); !good) return good;
  std::optional<HolderInfo> transient_holder;
  if (!terms_->own.transient_limit.empty()) transient_holder = terms_->demand.info;
  const Result<TxnResult> written =
      with_checkpoint(txn(), terms_->checkpoint_key, std::move(bytes), transient_holder).commit();
  return written ? Result<void>() : written.error();
}

Result<void> Permit::fail(const std::string& reason) {
  // Even if the store does not answer, the run must not count as finished.
  terms_->run_end = RunEnd::unfinished;
  const std::string& key = terms_->run_key;
  for (;;) {
    const Result<TxnResult> read = txn().then(Get{.key = key}).commit();
    if (!read) return read.error();
    const auto& stored = std::get<GetResult>(read->results.at(0)).kvs;
    // The store has no run if there is neither a failure to count nor anything to take up.
    if (stored.empty()) return {};
    semaphore::Run run;
    // A run that was overdue may have been counted.
    run.counted = semaphore::Run::is_counted(stored.front().value);
    run.state = semaphore::Run::State::failed;
    run.reason = reason;
    run.info = terms_->demand.info;
    const Result<TxnResult> written = txn()
                                          .when(modified_at(key, stored.front().mod_revision))
                                          .then(Put{.key = key, .value = run.encode()})
                                          .commit();
    if (written) return {};
    if (written.error().code != Errc::mismatch) return written.error();
  }
}

}  // namespace conclave

namespace conclave::semaphore {

Result<std::optional<std::string>> read_checkpoint(GuardedTxn txn, const std::string& key,
                                                   Duration timeout) {
  const Result<TxnResult> answer = txn.then(Get{.key = key}).commit(timeout);
  if (!answer) return answer.error();
  const auto& read = std::get<GetResult>(answer->results.at(0));
  if (read.kvs.empty()) return std::optional<std::string>();
  return std::optional<std::string>(read.kvs.front().value);
}

Result<void> check_checkpoint(const std::string& bytes) {
  constexpr std::size_t kLargestCheckpoint = 1 << 20;
  if (bytes.size() > kLargestCheckpoint) {
    return Error{Errc::invalid_argument, "checkpoint must not be larger than 1 MiB, and has " +
                                             std::to_string(bytes.size()) + " bytes"};
  }
  return {};
}

Result<void> write_checkpoint(const GuardedTxn& txn, const std::string& key,
                              const std::string& bytes, Duration timeout) {
  if (Result<void> good = check_checkpoint(bytes); !good) return good;
  const Instant deadline = Timeout(timeout).deadline_from(BootClock::now());
  // Only the holder's key tells whether the semaphore is transient.
  const std::string holder_key = txn.build().compares.front().key;
  for (;;) {
    const auto read =
        GuardedTxn(txn).then(Get{.key = holder_key}).commit(deadline - BootClock::now());
    if (!read) return read.error();
    std::optional<HolderInfo> transient_holder;
    for (const KeyValue& holder : std::get<GetResult>(read->results.at(0)).kvs) {
      if (!session::Fields::of(holder.value).has("transient_limit")) continue;
      transient_holder = HolderInfo::decode(holder.value).value_or(HolderInfo());
    }
    const auto written = with_checkpoint(txn, key, bytes, transient_holder)
                             .when(session::unchanged_since(key, read->revision))
                             .commit(deadline - BootClock::now());
    if (written) return {};
    if (written.error().code != Errc::mismatch) return written.error();
  }
}

}  // namespace conclave::semaphore
