#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/machine/actions.h"
#include "conclave/store/store.h"

namespace conclave::session {

// Saves calls to etcd when many threads of one session use different locks. This class merges the
// requests that create and delete lock keys into one transaction. If one compare fails, nothing is
// applied, and each request is sent again alone. Merged requests get the same revision. They all
// fail together if the answer is lost or the store is full.
//
// Invariants:
// - No two requests in a transaction are for the same queue, or for nested queues. If two keys of
//   one queue had the same create revision, both would hold the lock.
// - A request is sent again only if the store has certainly not applied it.
// - A request is delayed only while many requests are unanswered, and for at most a millisecond.
//
// Use this class only on the executor. Ownership is shared, and the Store must outlive the merger.
class TxnMerger final : public std::enable_shared_from_this<TxnMerger> {
 public:
  explicit TxnMerger(Store& store) : store_(store) {}

  Store& store() const { return store_; }
  // Like machine::send_txn(), but may merge the request with others if `request.queue` is set.
  void send(machine::SendTxn request, Store::Done<TxnResult> done);

 private:
  struct Part {
    machine::SendTxn request;
    Store::Done<TxnResult> done;
  };

  bool overlaps_gathered(const std::string& queue) const;
  void send_alone(Part part);
  void send_gathered();
  void on_answer(std::vector<Part>& parts, Result<TxnResult> response);

  Store& store_;
  std::vector<Part> gathered_;
  Executor::TimerId linger_timer_ = 0;
  std::size_t unanswered_parts_ = 0;  // includes the requests in `gathered_`
  std::size_t unanswered_merges_ = 0;
  Instant paused_until_ = Instant::min();
};

}  // namespace conclave::session
