#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include <google/protobuf/message.h>

#include "conclave/api/errors.h"
#include "conclave/lease/lessor.h"
#include "conclave/mvcc/store.h"
#include "conclave/mvcc/walks/write_walk.h"
#include "conclave/replica/writes/proposal.h"

namespace conclave::replica {

// Applies, in steps, a log entry that can touch any number of keys: a delete, a transaction, or a
// lease's revocation or expiry. Readers of the store see no change until publish(), but the
// lessor's lists of keys change earlier. The store and the proposal must outlive the walk.
class EntryWalk {
 public:
  static bool is_needed_for(const Proposal& proposal) {
    return proposal.has_txn() || proposal.has_delete_range() || ends_leases(proposal);
  }
  static bool ends_leases(const Proposal& proposal) {
    return proposal.has_lease_revoke() || proposal.has_lease_expire();
  }

  // If `allowed` is a refusal, the walk changes nothing. `cluster_time_ms` is the time at which the
  // entry is applied, and decides which leases have expired.
  EntryWalk(mvcc::Store& store, const Proposal& proposal, api::Reply<void> allowed,
            std::int64_t cluster_time_ms);

  // Does as much as the budget allows, and returns whether the walk is done.
  bool step(lease::Lessor& lessor, mvcc::WalkBudget& budget);

  api::Reply<void> reply() const { return reply_; }
  // Whether the entry is a transaction that was not refused before its first step.
  bool runs_transaction() const { return write_ && proposal_->has_txn(); }
  // Whether keys have been attached to leases or detached from them.
  bool has_changed_leases() const { return has_changed_leases_; }

  // Makes the changes visible, and returns their events in the order of revisions. Call it once,
  // when the walk is done without a refusal.
  std::vector<mvcc::SharedEvents> publish();
  // Fills in the response of a delete or a transaction. Call this after publish(). If the response
  // also needs records, returns the walk that adds them.
  std::optional<mvcc::ResponseWalk> respond(google::protobuf::Message& response) const;

 private:
  bool step_write(mvcc::WriteWalk& write, lease::Lessor& lessor, mvcc::WalkBudget& budget);
  bool delete_lease_keys(mvcc::Changes& deletions, lease::Lessor& lessor, mvcc::WalkBudget& budget);

  const Proposal* proposal_;
  std::int64_t cluster_time_ms_;
  api::Reply<void> reply_;
  std::optional<mvcc::WriteWalk> write_;    // set for a delete or a transaction
  std::optional<mvcc::Changes> deletions_;  // deletes the keys of revoked or expired leases
  std::size_t next_lease_ = 0;
  std::vector<mvcc::SharedEvents> events_;  // the events of the leases before next_lease_
  bool has_changed_leases_ = false;
  bool is_done_ = false;
};

// Returns the ids of the leases that a lease_expire proposal lists.
std::span<const std::int64_t> expiring_leases(const Proposal& proposal);

// Updates the lessor's lists of keys after a write has moved keys between leases.
void apply_lease_changes(const std::vector<mvcc::LeaseChange>& changes, lease::Lessor& lessor);

}  // namespace conclave::replica
