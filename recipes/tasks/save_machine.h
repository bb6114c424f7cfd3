#pragma once

#include <memory>
#include <string>
#include <utility>

#include "conclave/machine/txn_loop.h"
#include "conclave/session/fence.h"
#include "conclave/session/write_order.h"

namespace conclave::tasks {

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
  Txn next(machine::Clocks) override;
  void on_answer(machine::Clocks, const TxnResult& response) override;

  std::string key_;
  Txn txn_;
  Txn sent_;
  std::shared_ptr<session::WriteOrder> order_;
};

}  // namespace conclave::tasks
