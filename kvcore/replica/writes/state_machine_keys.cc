// The entries that can change any number of keys: deletes, transactions, and the ends of leases.
#include <algorithm>
#include <span>
#include <utility>

#include "conclave/base/planted_bugs.h"
#include "conclave/replica/writes/state_machine.h"

namespace conclave::replica {
namespace {

std::span<const std::int64_t> expiring_leases(const Proposal& proposal) {
  const auto& ids = proposal.lease_expire().ids();
  return {ids.data(), static_cast<std::size_t>(ids.size())};
}

}  // namespace

bool StateMachine::takes_steps(const Proposal& proposal) {
  return proposal.has_txn() || proposal.has_delete_range() || proposal.has_lease_revoke() ||
         proposal.has_lease_expire();
}

bool StateMachine::prepare(const Proposal& proposal, mvcc::WalkBudget& budget) {
  if (!takes_steps(proposal)) {
    const bool copies = proposal.put().ignore_value() || proposal.put().prev_kv();
    budget.take(static_cast<std::size_t>(proposal.lease_renew().ids_size()) * 4,
                copies ? store_->value_bytes({proposal.put().key(), {}}) : 0);
    return true;
  }
  EntryWork& work = work_ ? *work_ : begin_work(proposal);
  if (work.is_done) return true;
  if (work.walk) {
    const auto exists = [this](std::int64_t id) { return lessor_.exists(id); };
    const api::Reply<bool> done = work.walk->step(exists, budget);
    if (!done) work.refusal = done.error();
    work.is_done = !done || *done;
    const std::vector<mvcc::LeaseChange> moved = work.walk->changes().take_lease_changes();
    work.has_changed_leases = work.has_changed_leases || !moved.empty();
    move_keys(moved);
  } else {
    work.is_done = empty_leases(proposal, work, budget);
  }
  return work.is_done;
}

// Rights and alarms are checked once, against the state before the entry.
EntryWork& StateMachine::begin_work(const Proposal& proposal) {
  EntryWork& work = work_.emplace();
  work.refusal = refusal_of(proposal);
  if (work.refusal) {
    work.is_done = true;
  } else if (proposal.has_txn()) {
    work.walk.emplace(*store_, proposal.txn());
  } else if (proposal.has_delete_range()) {
    work.walk.emplace(*store_, proposal.delete_range());
  } else {
    work.deletions.emplace(*store_);
  }
  return work;
}

// Deletes the keys of the leases that the entry ends. Each lease makes one revision, or none if it
// has no keys. The leases themselves stay until conclude().
bool StateMachine::empty_leases(const Proposal& proposal, EntryWork& work,
                                mvcc::WalkBudget& budget) {
  if (!work.deletions) return true;
  const std::int64_t revoked = proposal.lease_revoke().id();
  const bool revokes = proposal.has_lease_revoke();
  const auto ids = revokes ? std::span<const std::int64_t>(&revoked, 1) : expiring_leases(proposal);
  const std::int64_t now_ms = std::max(cluster_time_ms_, proposal.cluster_time_ms());
  for (; work.next_lease < ids.size(); ++work.next_lease) {
    const std::int64_t id = ids[work.next_lease];
    if (!revokes && !lessor_.is_due(id, now_ms)) continue;
    for (;;) {
      if (budget.spent()) return false;
      const std::optional<std::string> key = lessor_.take_key(id);
      if (!key) break;
      work.has_changed_leases = true;
      work.deletions->erase(*key, budget);
      work.deletions->forget_lease_changes();
    }
    if (auto events = work.deletions->end_revision()) work.events.push_back(std::move(events));
  }
  return true;
}

StateMachine::Outcome StateMachine::conclude(const Proposal& proposal,
                                             google::protobuf::Message* response) {
  mvcc::WalkBudget budget = mvcc::WalkBudget::unlimited();
  prepare(proposal, budget);
  CONCLAVE_CHECK(work_, "prepare() has begun the work");
  EntryWork& work = *work_;
  Outcome outcome;
  outcome.refusal = work.refusal;
  for (mvcc::SharedEvents& events : work.events) keep(std::move(events), outcome);
  if (work.walk && proposal.has_txn()) ++totals_.transactions;
  if (work.walk && !outcome.refusal) {
    keep(work.walk->changes().publish(), outcome);
    auto rest =
        response == nullptr ? std::nullopt
        : proposal.has_txn()
            ? work.walk->respond(static_cast<etcdserverpb::TxnResponse&>(*response))
            : work.walk->respond(static_cast<etcdserverpb::DeleteRangeResponse&>(*response));
    if (rest) outcome.rest_of_response.emplace(*std::move(rest));
  } else if (work.deletions) {
    keep(work.deletions->publish(), outcome);
    end_leases(proposal, response, outcome);
  }
  work_.reset();
  return outcome;
}

void StateMachine::end_leases(const Proposal& proposal, google::protobuf::Message* response,
                              Outcome& outcome) {
  if (proposal.has_lease_expire()) {
    totals_.expired_leases += lessor_.expire(expiring_leases(proposal), cluster_time_ms_).size();
  } else if (const auto revoked = lessor_.revoke(proposal.lease_revoke().id()); !revoked) {
    outcome.refusal = revoked.error();
  } else if (response != nullptr) {
    auto* answer = static_cast<etcdserverpb::LeaseRevokeResponse*>(response);
    answer->mutable_header()->set_revision(store_->current_revision());
  }
}

void StateMachine::move_keys(const std::vector<mvcc::LeaseChange>& changes) {
  for (const mvcc::LeaseChange& change : changes) {
    if (change.detached != 0 && !CONCLAVE_PLANTED(detach_forgotten)) {
      lessor_.detach(change.detached, change.key);
    }
    if (change.attached != 0) lessor_.attach(change.attached, change.key);
  }
}

}  // namespace conclave::replica
