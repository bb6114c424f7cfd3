#include "conclave/replica/writes/entry_walk.h"

#include <string>
#include <utility>

namespace conclave::replica {

EntryWalk::EntryWalk(mvcc::Store& store, const Proposal& proposal, api::Reply<void> allowed,
                     std::int64_t cluster_time_ms)
    : proposal_(&proposal), cluster_time_ms_(cluster_time_ms), reply_(allowed) {
  if (!reply_) {
    is_done_ = true;
  } else if (proposal.has_txn()) {
    write_.emplace(store, proposal.txn());
  } else if (proposal.has_delete_range()) {
    write_.emplace(store, proposal.delete_range());
  } else {
    deletions_.emplace(store);
  }
}

bool EntryWalk::step(lease::Lessor& lessor, mvcc::WalkBudget& budget) {
  if (is_done_) return true;
  if (write_) {
    is_done_ = step_write(*write_, lessor, budget);
  } else if (deletions_) {
    is_done_ = delete_lease_keys(*deletions_, lessor, budget);
  }
  return is_done_;
}

bool EntryWalk::step_write(mvcc::WriteWalk& write, lease::Lessor& lessor,
                           mvcc::WalkBudget& budget) {
  const auto exists = [&lessor](std::int64_t id) { return lessor.exists(id); };
  const api::Reply<bool> done = write.step(exists, budget);
  if (!done) reply_ = done.error();
  const std::vector<mvcc::LeaseChange> moved = write.changes().take_lease_changes();
  has_changed_leases_ = has_changed_leases_ || !moved.empty();
  apply_lease_changes(moved, lessor);
  return !done || *done;
}

// Deleting a lease's keys makes one revision, or none if it has no keys. The leases themselves stay
// until the state machine applies the entry.
bool EntryWalk::delete_lease_keys(mvcc::Changes& deletions, lease::Lessor& lessor,
                                  mvcc::WalkBudget& budget) {
  const std::int64_t revoked = proposal_->lease_revoke().id();
  const bool revokes = proposal_->has_lease_revoke();
  const auto ids =
      revokes ? std::span<const std::int64_t>(&revoked, 1) : expiring_leases(*proposal_);
  for (; next_lease_ < ids.size(); ++next_lease_) {
    const std::int64_t id = ids[next_lease_];
    if (!revokes && !lessor.is_due(id, cluster_time_ms_)) continue;
    for (;;) {
      if (budget.spent()) return false;
      const std::optional<std::string> key = lessor.take_key(id);
      if (!key) break;
      has_changed_leases_ = true;
      deletions.erase(*key, budget);
      deletions.forget_lease_changes();
    }
    if (auto events = deletions.end_revision()) events_.push_back(std::move(events));
  }
  return true;
}

std::vector<mvcc::SharedEvents> EntryWalk::publish() {
  mvcc::SharedEvents last;
  if (write_) last = write_->changes().publish();
  if (deletions_) last = deletions_->publish();
  if (last != nullptr) events_.push_back(std::move(last));
  return std::move(events_);
}

std::optional<mvcc::ResponseWalk> EntryWalk::respond(google::protobuf::Message& response) const {
  if (!write_) return std::nullopt;
  return proposal_->has_txn()
             ? write_->respond(static_cast<etcdserverpb::TxnResponse&>(response))
             : write_->respond(static_cast<etcdserverpb::DeleteRangeResponse&>(response));
}

std::span<const std::int64_t> expiring_leases(const Proposal& proposal) {
  const auto& ids = proposal.lease_expire().ids();
  return {ids.data(), static_cast<std::size_t>(ids.size())};
}

void apply_lease_changes(const std::vector<mvcc::LeaseChange>& changes, lease::Lessor& lessor) {
  for (const mvcc::LeaseChange& change : changes) {
    if (change.detached != 0) lessor.detach(change.detached, change.key);
    if (change.attached != 0) lessor.attach(change.attached, change.key);
  }
}

}  // namespace conclave::replica
