#pragma once

#include <deque>
#include <optional>
#include <vector>

#include "conclave/replica/core.h"
#include "conclave/replica/locks/turn_requests.h"
#include "conclave/replica/snapshot.pb.h"
#include "conclave/replica/writes/proposals.h"

namespace conclave::replica {

// Remembers which proposal of another member wrote each key of a lock's or an election's queue.
//
// A member that catches up by a snapshot never applies the entries that the snapshot covers. If the
// client of a Lock call has given up meanwhile, the member has to remove that call's key. But the
// key alone does not say whether this call wrote it, or a later call with the same lease that now
// holds the lock. So the sender of the snapshot says it.
//
// The records are kept in memory only. If the sender lacks one, because it has restarted, the
// receiver falls back on Turns::finds_lost_entry().
class QueueWrites {
 public:
  explicit QueueWrites(Core& core) : core_(core) {}

  // Call it right after a proposal of another member was applied without a refusal.
  void applied(const Proposal& proposal) {
    if (proposal.has_txn() && enters_queue(proposal.txn())) add(proposal);
  }
  void write_to(SnapshotHead& head) const;

  // Keeps the records of a snapshot that has arrived, until it is installed.
  void arrived(const SnapshotHead& head);
  // Call it when the snapshot has replaced the state. Answers this member's pending writes whose
  // outcome the snapshot's records tell.
  void installed(Proposals& proposals);

 private:
  void add(const Proposal& proposal);
  // Returns nothing if the key has been deleted or written again since.
  std::optional<Entered> find(const QueueWrite& write) const;

  Core& core_;
  std::deque<QueueWrite> writes_;
  std::vector<QueueWrite> arrived_;
};

}  // namespace conclave::replica
