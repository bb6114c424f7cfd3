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
  Txn writes{};           // for `finish`
  std::string reason{};   // for `fail`
  std::string output{};   // for `fail`
  bool is_quick = false;  // for `put_back`; see kQuickPutBack
};

// What a read shows of an attempt whose claim is gone.
struct EndTraces {
  bool has_finished = false;        // this attempt has finished the task
  bool has_other_finished = false;  // another attempt has finished the task
  bool is_queued = false;           // the task is still in the queue
  bool is_abandoned = false;        // the queue treats this attempt as a dead worker's
  bool has_outlived_claim = false;  // the worker has lost its session or its claim
};
enum class EndOutcome : std::uint8_t { written, not_written, unknown };
// Decides whether a write of step 4 that got no answer has been carried out.
EndOutcome outcome_of(End::Kind kind, const EndTraces& traces);

// Step 4 of a worker (see task_machine.cc). Its result is that of the user's writes.
//
// Invariants:
// - Each write compares the claim and deletes it, so at most one write of an attempt takes effect.
// - Only a full store sets `refusal_`, and after that the machine only reads.
class EndMachine final : public machine::TxnLoop<TxnResult> {
 public:
  // `is_in_doubt`: an earlier EndMachine of this attempt has ended with a write in doubt.
  EndMachine(std::shared_ptr<AttemptState> state, End end, Instant deadline, bool is_in_doubt);

  bool has_lost_claim() const { return has_lost_claim_; }

 private:
  Txn next(machine::Clocks clocks) override;
  void on_answer(machine::Clocks clocks, const TxnResult& answer) override;
  bool goes_on_when_full(const Error& refusal) override;
  bool yields() const;
  std::vector<Op> put_back(std::int64_t wall_ms) const;
  void settle(const TxnResult& answer);

  std::shared_ptr<AttemptState> state_;
  const Keys& keys_;
  End end_;
  Record record_;
  std::int64_t record_revision_;
  std::optional<std::int64_t> tail_version_;  // read only if the task yields
  bool is_reading_ = false;                   // the latest transaction has no writes
  bool is_store_full_ = false;
  std::optional<Error> refusal_;  // a full store's error; the write may be applied anyway
  bool has_lost_claim_ = false;
};

}  // namespace conclave::tasks
