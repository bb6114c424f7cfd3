#include "conclave/tasks/end_machine.h"

#include <algorithm>
#include <utility>

#include "conclave/base/check.h"

namespace conclave::tasks {

using machine::Clocks;

EndOutcome outcome_of(End::Kind kind, const EndTraces& traces) {
  using enum EndOutcome;
  if (kind == End::Kind::finish) {
    if (traces.has_finished) return written;
    return traces.is_queued || traces.has_other_finished ? not_written : unknown;
  }
  if (traces.has_finished || traces.is_abandoned) return not_written;
  // While our lease is alive, only our own write or an operator's remove() deletes the claim key.
  // So unless the worker has noticed a loss, assume that our write was applied.
  return traces.has_outlived_claim ? unknown : written;
}

EndMachine::EndMachine(std::shared_ptr<AttemptState> state, End end, Instant deadline,
                       bool is_in_doubt)
    : TxnLoop(deadline),
      state_(std::move(state)),
      keys_(state_->keys),
      end_(std::move(end)),
      record_(state_->record),
      record_revision_(state_->record_revision) {
  is_in_doubt_ = is_in_doubt;
}

// Safe to repeat: the transaction writes only while the attempt's claim key exists, and deletes it.
Txn EndMachine::next(Clocks clocks) {
  CONCLAVE_CHECK(!refusal_ || is_store_full_, "only a full store ends the writes");
  const std::string claim = keys_.claim(state_->slot);
  Txn txn{.compares = {created_at(claim, state_->fence.revision)},
          .failure = {Get{claim}, Get{keys_.task(record_.id)}, Get{keys_.done(0, record_.id)},
                      Get{keys_.done(1, record_.id)}}};
  if (yields()) txn.failure.emplace_back(Get{keys_.tail()});
  is_reading_ = refusal_ || (yields() && !tail_version_);
  if (is_reading_) return {.success = std::move(txn.failure)};
  if (end_.kind != End::Kind::finish) {
    // Do not overwrite a newer record. The task's previous worker may have lowered `attempts`.
    txn.compares.push_back(modified_at(keys_.task(record_.id), record_revision_));
    txn.success = end_.kind == End::Kind::fail
                      ? after_failure(keys_, record_, end_.reason, end_.output, clocks.wall_ms)
                      : put_back(clocks.wall_ms);
    txn.success.emplace_back(Delete{claim});
    return txn;
  }
  std::ranges::copy(end_.writes.compares, std::back_inserter(txn.compares));
  txn.success = end_.writes.success;
  append(txn.success, erase(keys_, record_));
  if (is_store_full_) return txn;
  session::Fields done;
  done.set("fence", state_->fence.revision);
  done.set("added", state_->added_revision);
  txn.success.emplace_back(Txn{.compares = {{.key = keys_.generation(),
                                             .target = Compare::Target::value,
                                             .relation = Compare::Relation::greater,
                                             .value = "1"}},
                               .success = {Put{keys_.done(1, record_.id), done.encode()}},
                               .failure = {Put{keys_.done(0, record_.id), done.encode()}}});
  return txn;
}

bool EndMachine::yields() const {
  return end_.is_quick && record_.quick_requeues + 1 >= kQuickRequeuesToYield;
}

std::vector<Op> EndMachine::put_back(std::int64_t wall_ms) const {
  Record record = record_;
  record.quick_requeues = end_.is_quick ? record.quick_requeues + 1 : 0;
  if (yields()) return after_yielding(keys_, record, tail_version_.value_or(0), state_->fence);
  return after_giving_back(keys_, record, state_->slot, wall_ms);
}

void EndMachine::on_answer(Clocks, const TxnResult& response) {
  if (response.succeeded && !is_reading_) {
    TxnResult result = response;
    result.results.resize(end_.writes.success.size());
    return end(std::move(result));
  }
  if (key_at(response, kClaimKey).create_revision != state_->fence.revision)
    return settle(response);
  if (refusal_) return fail(*refusal_);
  if (end_.kind == End::Kind::finish) {
    return fail({Errc::mismatch, "a condition did not hold, so the task is not finished"});
  }
  const KeyValue& task = key_at(response, kTaskKey);
  if (task.version == 0) return settle(response);
  if (yields()) tail_version_ = key_at(response, kTailKey).version;
  record_ = Record::of(task);
  record_revision_ = task.mod_revision;
}

// Called once the claim key is gone. Finds out whether one of our writes has ended the attempt.
// The result is final, because a delayed write cannot succeed without the claim key.
void EndMachine::settle(const TxnResult& response) {
  const bool may_have_written = std::exchange(is_in_doubt_, false) || is_store_full_;
  const KeyValue& task = key_at(response, kTaskKey);
  const bool is_queued = task.create_revision == state_->added_revision;
  std::int64_t finished_by = 0;
  for (const Read index : {kDoneKey0, kDoneKey1}) {
    const auto done = session::Fields::of(key_at(response, index).value);
    if (done.number("added") == state_->added_revision)
      finished_by = done.number("fence").value_or(0);
  }
  const Record record = Record::of(task);
  const bool runs_in_slot = record.state() == TaskState::running && record.slot == state_->slot;
  const bool has_died = std::ranges::count(record.dead_slots, state_->slot) > 0;
  const EndTraces traces{
      .has_finished = finished_by == state_->fence.revision,
      .has_other_finished = finished_by != 0 && finished_by != state_->fence.revision,
      .is_queued = is_queued,
      .is_abandoned = is_queued && (runs_in_slot || has_died),
      .has_outlived_claim = state_->owes_release};
  const EndOutcome outcome =
      may_have_written ? outcome_of(end_.kind, traces) : EndOutcome::not_written;
  if (outcome == EndOutcome::written) return end(TxnResult{response.revision, true, {}});
  has_lost_claim_ = true;
  if (outcome == EndOutcome::not_written) {
    return fail({Errc::not_held, "the task " + record_.id + " is not held any more"});
  }
  fail({Errc::unknown_outcome,
        "an answer was lost, and the queue no longer shows how the attempt at " + record_.id +
            " has ended"});
}

// A full store still accepts deletes, so retry finish() once without the put in done/.
bool EndMachine::goes_on_when_full(const Error& refusal) {
  if (std::exchange(is_store_full_, true) || end_.kind != End::Kind::finish) refusal_ = refusal;
  return true;
}

}  // namespace conclave::tasks
