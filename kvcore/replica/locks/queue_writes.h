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
// A member that catches up from a snapshot never applies the entries that the snapshot covers. If
// the client of a Lock call has given up meanwhile, the member must remove that call's key. But a
// later call with the same lease may have written the key, and may hold the lock. So the sender of
// a snapshot includes these records, which tell the two calls apart.
//
// The records are kept in memory only. If the sender has restarted and lacks a record, the receiver
// falls back on Turns::finds_lost_entry().
class QueueWrites {
 public:
  explicit QueueWrites(Core& core) : core_(core) {}

  // Call this right after another member's proposal has been applied successfully.
  void applied(const Proposal& proposal) {
    if (proposal.has_txn() && enters_queue(proposal.txn())) add(proposal);
  }
  void write_to(SnapshotHead& head) const;

  // Keeps the records from a received snapshot until that snapshot is installed.
  void arrived(const SnapshotHead& head);
  // Call this when the snapshot has been installed. Completes each pending write of this member
  // that the snapshot's records show to have been applied.
  void installed(Proposals& proposals);

 private:
  void add(const Proposal& proposal);
  // Looks up the key that `write` wrote. Returns nullopt if it was deleted or overwritten since.
  std::optional<Entered> find(const QueueWrite& write) const;

  Core& core_;
  std::deque<QueueWrite> writes_;
  std::vector<QueueWrite> arrived_;
};

}  // namespace conclave::replica
