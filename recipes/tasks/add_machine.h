#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "conclave/base/random.h"
#include "conclave/machine/txn_loop.h"
#include "conclave/tasks/batch.h"
#include "conclave/tasks/entries.h"

namespace conclave::tasks {

Result<void> check_task(const NewTask& task);
Result<void> check_tasks(const std::vector<NewTask>& tasks);

// Implements TaskQueue::add(); see add_machine.cc. Errors are returned inside the AddReport.
class AddMachine final : public machine::TxnLoop<AddReport> {
 public:
  // The tasks must pass check_tasks(). `seed` must never be the same for two calls.
  AddMachine(const std::string& name, std::vector<NewTask> tasks, AddOptions options, Instant now,
             std::uint64_t seed);

 private:
  struct Write {
    std::string nonce{};
    std::vector<AddOutcome> outcomes{};  // one per task, omitting tasks beyond max_backlog
  };

  Txn next(machine::Clocks clocks) override;
  void on_answer(machine::Clocks clocks, const TxnResult& response) override;
  bool goes_on_when_full(const Error& refusal) override;
  bool goes_on_with_less() override;
  Result<AddReport> result_of(Error error) override;

  Txn read_batch();
  bool settle_doubts(Instant now, const KeyValue& receipt);
  void plan_write(Instant now, const TxnResult& response);
  void add_task(Txn& txn, const NewTask& task, const std::string& order) const;
  void finish_batch(Instant now, const std::vector<AddOutcome>& outcomes);

  Keys keys_;
  std::vector<NewTask> tasks_;
  AddOptions options_;
  Random random_;
  AddReport report_;

  std::size_t first_ = 0;       // index in `tasks_` of the batch's first task
  std::size_t batch_size_ = 0;  // how many tasks the latest read covered
  bool counts_tasks_ = false;   // whether the next read counts all tasks in the queue
  std::string receipt_key_;
  KeyValue receipt_;           // the result of the latest read of `receipt_key_`
  std::vector<Write> writes_;  // writes with an unknown outcome; at most one is applied
  std::optional<Txn> planned_;
  bool awaits_write_ = false;
  std::optional<Error> refusal_;  // set if a write has failed with a "store full" error
  BatchStart batch_start_;
  bool counts_added_ = true;  // whether our writes also count the added tasks; see batch.h
};

}  // namespace conclave::tasks
