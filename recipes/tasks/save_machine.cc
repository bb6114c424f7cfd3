#include "conclave/tasks/save_machine.h"

namespace conclave::tasks {

Txn SaveMachine::next(machine::Clocks) {
  return sent_ = order_->ordered(txn_, key_);
}

void SaveMachine::on_answer(machine::Clocks, const TxnResult& response) {
  if (order_->needs_repeat(sent_, response)) return;
  if (response.succeeded) return end({});
  fail({Errc::not_held, "the task is not held any more"});
}

}  // namespace conclave::tasks
