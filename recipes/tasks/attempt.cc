#include "conclave/tasks/attempt.h"

#include <utility>

#include "conclave/base/text/format.h"
#include "conclave/base/text/last_output.h"
#include "conclave/base/text/utf8.h"
#include "conclave/machine/txn_loop.h"
#include "conclave/tasks/task.h"

namespace conclave::tasks {
namespace {

// A transaction may have 128 operations. The queue reserves 8, and the user gets the rest.
constexpr std::size_t kWritesMax = 120;
constexpr std::size_t kReasonMax = 1000;
static_assert(Task::kOutputMax == kOutputMax);

Error not_held(const AttemptState& state) {
  return {Errc::not_held, "the task " + state.record.id + " is not held any more"};
}

Error stopped() {
  return {Errc::cancelled, "stopped before anything was sent"};
}

void shorten(std::string& text) {
  std::size_t size = 0;
  while (size < text.size()) {
    const std::size_t character = utf8_character_bytes(std::string_view(text).substr(size));
    const std::size_t next = size + std::max<std::size_t>(character, 1);
    if (next > kReasonMax) break;
    size = next;
  }
  text.resize(size);
}

// Stores a task's checkpoint. Invariant: each write requires that the claim key still exists, and
// that the checkpoint is unchanged. So a delayed write never replaces a newer checkpoint.
class SaveMachine final : public machine::TxnLoop<void> {
 public:
  SaveMachine(const Guard& claim, Put put, std::shared_ptr<session::WriteOrder> order,
              Instant deadline)
      : TxnLoop(deadline),
        key_(put.key),
        txn_{.compares = {claim.compare()}},
        order_(std::move(order)) {
    txn_.success.emplace_back(std::move(put));
  }

 private:
  Txn next(machine::Clocks) override { return sent_ = order_->ordered(txn_, key_); }
  void on_answer(machine::Clocks, const TxnResult& response) override {
    if (order_->needs_repeat(sent_, response)) return;
    if (response.succeeded) return end({});
    fail({Errc::not_held, "the task is not held any more"});
  }

  std::string key_;
  Txn txn_;
  Txn sent_;
  std::shared_ptr<session::WriteOrder> order_;
};

}  // namespace

void save_checkpoint(Store& store, const Guard& claim, std::string key, std::string bytes,
                     std::shared_ptr<session::WriteOrder> order, const AsyncOptions& options,
                     Handler<void> done) {
  if (bytes.size() > Task::kLargestCheckpoint) {
    return done(
        Error{Errc::invalid_argument, formatted("the checkpoint has {} bytes, and the limit is {}",
                                                bytes.size(), Task::kLargestCheckpoint)});
  }
  if (options.stop.stop_requested()) return done(stopped());
  machine::start_txn_loop(
      store,
      std::make_shared<SaveMachine>(claim, Put{std::move(key), std::move(bytes)}, std::move(order),
                                    options.deadline.value_or(Instant::max())),
      options.stop, std::move(done));
}

void Attempt::save_checkpoint(std::string bytes, const AsyncOptions& options, Handler<void> done) {
  if (!valid()) return done(not_held(*state_));
  tasks::save_checkpoint(claim_->store(), claim_->guard(),
                         state_->keys.checkpoint(state_->record.id), std::move(bytes),
                         checkpoint_order_, options, std::move(done));
}

void Attempt::end(End end, const AsyncOptions& options, Handler<TxnResult> done) {
  if (!end.writes.failure.empty() || end.writes.success.size() > kWritesMax ||
      end.writes.compares.size() > kWritesMax) {
    return done(Error{Errc::invalid_argument,
                      "finish() takes " + std::to_string(kWritesMax) +
                          " conditions and operations at most, and none for a failure"});
  }
  if (has_end_in_flight_) {
    return done(Error{Errc::unknown_outcome, "an earlier call is still ending the attempt"});
  }
  if (!valid() && !is_end_in_doubt_) return done(not_held(*state_));
  if (options.stop.stop_requested() && !is_end_in_doubt_) return done(stopped());
  shorten(end.reason);
  end.output = last_of_output(end.output);
  end.is_quick = end.kind == End::Kind::put_back &&
                 claim_->executor().now() < state_->granted_at + kQuickRequeue;
  if (end.kind != End::Kind::put_back) state_->has_failed = end.kind == End::Kind::fail;
  state_->is_ending = has_end_in_flight_ = true;
  const auto machine = std::make_shared<EndMachine>(
      state_, std::move(end), options.deadline.value_or(Instant::max()), is_end_in_doubt_);
  machine::start_txn_loop(
      claim_->store(), machine, options.stop,
      [self = shared_from_this(), machine, done = std::move(done)](Result<TxnResult> result) {
        self->on_end(*machine, result);
        done(std::move(result));
      });
}

void Attempt::on_end(const EndMachine& machine, const Result<TxnResult>& result) {
  has_end_in_flight_ = false;
  is_end_in_doubt_ =
      !result && (machine.is_in_doubt() || result.error().code == Errc::unknown_outcome);
  state_->has_ended = result.has_value();
  if (machine.has_lost_claim()) {
    // The claim key is gone. Report the loss now, because the key's watch may not have fired yet.
    claim_->on_session_lost(claim_->session().why_lost().value_or(not_held(*state_)));
  }
  if (result || is_dropped_) return drop(claim_->executor().now(), [] {});
  state_->is_ending = is_end_in_doubt_;
}

void Attempt::drop(Instant deadline, std::function<void()> done, bool is_unused) {
  is_dropped_ = true;
  if (has_end_in_flight_) return done();
  // If the session has expired, take this attempt off the task's attempt count. Ask the session
  // directly, because `claim_` may not have noticed the expiry yet.
  if (is_unused || !claim_->session().moment().session_valid()) state_->owes_release = true;
  // An ended or unused attempt has no key for release() to delete, so do not wait.
  if (state_->has_ended || is_unused) deadline = claim_->executor().now();
  claim_->release(deadline, [done = std::move(done)](const Result<void>&) { done(); });
}

}  // namespace conclave::tasks
