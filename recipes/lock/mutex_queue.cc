#include <utility>

#include "conclave/lock/mutex.h"
#include "conclave/session/store_calls.h"
#include "conclave/session/turn/turn.h"

namespace conclave {

Result<QueueState> Mutex::list(Store& store, const std::string& name) {
  return session::read_queue_state(store, name);
}

Result<void> Mutex::break_holder(Store& store, const std::string& name, Fence holder) {
  const Result<QueueState> queue = list(store, name);
  if (!queue) return queue.error();
  const Error gone{Errc::not_held, "that holder of " + name + " has gone"};
  if (queue->contenders.empty() || queue->contenders.front().fence != holder) return gone;
  // The first in the queue stays the first for as long as its key has this create revision.
  const std::string key = queue->contenders.front().key;
  Txn txn;
  txn.compares.push_back(created_at(key, holder.revision));
  Delete erase;
  erase.key = key;
  txn.success.emplace_back(std::move(erase));
  const Result<TxnResult> answer = session::commit(store, std::move(txn));
  if (!answer) return answer.error();
  if (!answer->succeeded) return gone;
  return {};
}

}  // namespace conclave
