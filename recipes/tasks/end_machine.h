#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "conclave/machine/txn_loop.h"
#include "conclave/tasks/attempt_state.h"

namespace conclave::tasks {

struct End {
  enum class Kind : std::uint8_t { finish, fail, put_back };
  Kind kind = Kind::finish;
  Txn writes{};           // used only by Kind::finish
  std::string reason{};   // used only by Kind::fail
  std::string output{};   // used only by Kind::fail
  bool is_quick = false;  // the task is requeued within kQuickRequeue of its start
};

// The evidence of how an attempt ended, collected after its claim key has been deleted.
struct EndTraces {
  bool has_finished = false;        // this attempt has finished the task
  bool has_other_finished = false;  // another attempt has finished the task
  bool is_queued = false;           // the task is still in the queue
  bool is_abandoned = false;        // the queue treats this attempt's worker as dead
  bool has_outlived_claim = false;  // the worker saw its session expire or its claim key vanish
};
enum class EndOutcome : std::uint8_t { written, not_written, unknown };
// Decides whether the write that ends an attempt was applied, after its response was lost.
EndOutcome outcome_of(End::Kind kind, const EndTraces& traces);

// Finishes, fails or requeues a task (step 4 in task_machine.cc). Returns the user's Txn results.
//
// Invariants:
// - Each write checks the claim key and deletes it, so at most one write per attempt takes effect.
// - Only a "store full" error sets `refusal_`. Once `refusal_` is set, the machine only reads.
class EndMachine final : public machine::TxnLoop<TxnResult> {
 public:
  // Pass `is_in_doubt` if an earlier call tried to end this attempt and its outcome is unknown.
  EndMachine(std::shared_ptr<AttemptState> state, End end, Instant deadline, bool is_in_doubt);

  bool has_lost_claim() const { return has_lost_claim_; }

 private:
  enum Read : std::uint8_t { kClaimKey, kTaskKey, kDoneKey0, kDoneKey1, kTailKey };

  Txn next(machine::Clocks clocks) override;
  void on_answer(machine::Clocks clocks, const TxnResult& response) override;
  bool goes_on_when_full(const Error& refusal) override;
  bool yields() const;
  std::vector<Op> put_back(std::int64_t wall_ms) const;
  void settle(const TxnResult& response);

  std::shared_ptr<AttemptState> state_;
  const Keys& keys_;
  End end_;
  Record record_;
  std::int64_t record_revision_;
  std::optional<std::int64_t> tail_version_;  // needed to move the task to the queue's end
  bool is_reading_ = false;                   // the latest transaction has no writes
  bool is_store_full_ = false;
  std::optional<Error> refusal_;  // a "store full" error; the write may still have been applied
  bool has_lost_claim_ = false;
};

}  // namespace conclave::tasks
