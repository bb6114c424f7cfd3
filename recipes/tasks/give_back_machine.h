#pragma once

#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "conclave/base/check.h"
#include "conclave/machine/txn_loop.h"
#include "conclave/session/session_core.h"
#include "conclave/tasks/attempt_state.h"

namespace conclave::tasks {

// Lowers a task's attempt count if the attempt was lost in an outage, or never reached the user.
//
// Invariants:
// - No finish(), fail() or put_back() has succeeded for this attempt. The constructor checks this.
// - Each write requires that the task's record has not changed since the machine read it.
class ReleaseMachine final : public machine::TxnLoop<void>, public session::SessionMember {
 public:
  explicit ReleaseMachine(std::shared_ptr<const AttemptState> state)
      : TxnLoop(Instant::max()), state_(std::move(state)) {
    CONCLAVE_CHECK(!state_->has_ended, "an attempt that has ended is not given back");
  }

 private:
  // The read also deletes our lock key, so that a delayed request cannot start the task later.
  Txn next(machine::Clocks) override {
    is_reading_ = !write_;
    if (auto write = std::exchange(write_, std::nullopt)) return *std::move(write);
    Txn read{.success = {Get{state_->keys.task(state_->record.id)}, Delete{state_->lock_key}}};
    append(read.success, state_->unreserve);
    return read;
  }
  void on_answer(machine::Clocks clocks, const TxnResult& response) override {
    if (!is_reading_) return response.succeeded ? end({}) : void();
    const KeyValue& task = key_at(response, 0);
    Record record = Record::of(task);
    // This attempt did not end in a quick requeue, so reset the count of consecutive requeues.
    if (record.slot == state_->slot) record.quick_requeues = 0;
    std::vector<Op> ops = after_giving_back(state_->keys, record, state_->slot, clocks.wall_ms);
    if (ops.empty()) return end({});
    ops.emplace_back(Delete{state_->keys.claim(state_->slot)});
    write_ = Txn{.compares = {modified_at(task.key, task.mod_revision)}, .success = std::move(ops)};
  }
  bool goes_on_when_full(const Error&) override { return true; }
  void on_session_lost(const Error&) override {}
  // Keep the session from deleting the claim key, which would make this worker look dead.
  void list_keys(session::KeySet& keys) const override {
    keys.insert(state_->keys.claim(state_->slot));
  }

  std::shared_ptr<const AttemptState> state_;
  std::optional<Txn> write_;
  bool is_reading_ = false;
};

}  // namespace conclave::tasks
