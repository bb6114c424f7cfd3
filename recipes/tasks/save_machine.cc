#include "conclave/tasks/save_machine.h"

namespace conclave::tasks {

Txn SaveMachine::next(machine::Clocks) {
  return sent_ = order_->ordered(txn_, key_);
}

void SaveMachine::on_answer(machine::Clocks, const TxnResult& answer) {
  if (order_->needs_repeat(sent_, answer)) return;
  if (answer.succeeded) return end({});
  fail({Errc::not_held, "the task is not held any more"});
}

}  // namespace conclave::tasks
