#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/machine/actions.h"
#include "conclave/store/store.h"

namespace conclave::session {

// Saves calls when many threads of one session use different locks on etcd. Requests that create
// and delete their keys become one transaction, which has all their compares and all their
// operations for success. If a compare fails, nothing has happened, and each is sent again alone.
// Merged requests share their revision. They also share a lost answer, and a full store's refusal.
//
// Invariants:
// - Of the queues in one transaction, none lies within another. Two keys of one queue must never
//   share a create revision, because both would hold the lock.
// - A request is sent again only if the store has surely not carried it out.
// - A request waits for others only while the session is crowded, and for a millisecond at most.
//
// Threads: the executor's tasks. Lifetime: shared; the Store must outlive it.
class TxnMerger final : public std::enable_shared_from_this<TxnMerger> {
 public:
  explicit TxnMerger(Store& store) : store_(store) {}

  Store& store() const { return store_; }
  // Like machine::send_txn(). Only a request that names its `queue` is merged.
  void send(machine::SendTxn request, Store::Done<TxnResult> done);

 private:
  struct Part {
    machine::SendTxn request;
    Store::Done<TxnResult> done;
  };

  bool overlaps_gathered(const std::string& queue) const;
  void send_alone(Part part);
  void send_gathered();
  void on_answer(std::vector<Part>& parts, Result<TxnResult> answer);

  Store& store_;
  std::vector<Part> gathered_;
  Executor::TimerId linger_timer_ = 0;
  std::size_t unanswered_parts_ = 0;  // including the gathered ones
  std::size_t unanswered_merges_ = 0;
  Instant paused_until_ = Instant::min();
};

}  // namespace conclave::session
