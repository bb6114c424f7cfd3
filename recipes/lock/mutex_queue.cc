#include <algorithm>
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
  const auto found = std::ranges::find(queue->contenders, holder, &Contender::fence);
  if (found == queue->contenders.end() || !found->holds) return gone;
  // A holder stays one for as long as its key has this create revision.
  const std::string& key = found->key;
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
