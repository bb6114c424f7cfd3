#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include <google/protobuf/message.h>

#include "conclave/api/errors.h"
#include "conclave/auth/accounts.h"
#include "conclave/base/result.h"
#include "conclave/lease/lessor.h"
#include "conclave/mvcc/store.h"
#include "conclave/mvcc/walks/write_walk.h"
#include "conclave/raft/types.h"
#include "conclave/replica/membership/membership.h"
#include "conclave/replica/snapshots/snapshot.h"
#include "conclave/replica/storage/alarms.h"
#include "conclave/replica/storage/revision_times.h"
#include "conclave/replica/writes/entry_walk.h"
#include "conclave/replica/writes/proposal.h"

namespace conclave::replica {

// The applied state: keys, leases, users, alarms and members, and the position in the log that they
// stand for.
//
// apply() depends only on the entry and this state: on no clock, no cache, and nothing that this
// member has put on disk or removed from it. So members that applied the same entries are equal,
// and a refused entry is refused everywhere.
//
// Caveat: after an error the state must not be used any more.
class StateMachine {
 public:
  // The effects of one entry, besides the response.
  struct Outcome {
    api::Reply<void> reply{};
    std::vector<mvcc::SharedEvents> events{};  // in the order of revisions
    std::vector<lease::Renewed> renewed{};     // of a lease_renew, in the order of its ids
    // Set if the response still lacks records. It refers to the proposal and the response.
    std::optional<mvcc::ResponseWalk> rest_of_response{};
  };

  explicit StateMachine(const mvcc::Storage& storage);

  // Reads only the applied index from a storage; 0 for an empty one.
  static Result<raft::Index> stored_index(const mvcc::Storage& storage);

  // Reads only the membership from a storage.
  static Result<Membership> stored_membership(const mvcc::Storage& storage);

  // Loads the state from the storage. An empty storage gives a new state at index 0.
  Result<void> load();

  // Does as much of the next entry as the budget allows, and returns true once apply() has little
  // left to do. Until apply(), the state is the one before the entry for all who read it; only the
  // lists of the leases' keys change earlier. Pass the same object until then.
  bool prepare(const Proposal& proposal, mvcc::WalkBudget& budget);
  // Whether prepare() has begun an entry that is not applied yet. No batch can be taken meanwhile.
  bool is_amid_entry() const { return walk_.has_value(); }
  // Whether that entry has attached keys to leases, or detached some.
  bool is_changing_leases() const { return walk_ && walk_->has_changed_leases(); }
  // Applies the entry, with whatever prepare() has not done.
  // `response` must have the type that belongs to the entry, or be null if no caller waits; its
  // header gets the revision. Errc::corrupt: the entry has an unknown version or kind, or the store
  // failed.
  Result<Outcome> apply(const raft::Entry& entry, const Proposal& proposal,
                        google::protobuf::Message* response);
  // Refuses a proposal whose user lacks a permission. apply() also makes this check.
  api::Reply<void> check_permissions(const Proposal& proposal) const;
  // Applies an entry of kind config_change. `config`: raft's configuration after it. `change`: the
  // operator's request, or null if it was refused.
  void apply_config(const raft::Entry& entry, const raft::ConfigState& config,
                    const MemberChange* change);
  // Counts an entry as applied that changes nothing, such as a new leader's first.
  void skip(const raft::Entry& entry);

  // Initializes an empty state for a new cluster, at the position before its first entry.
  void begin(const Membership& membership, raft::Index index, raft::Term term);

  // Makes `self` the only member, when the others are lost for good. They may have had revisions
  // that this member has not, so the next one is above all of them: Store::skip_revisions().
  void keep_only(const Member& self, std::int64_t revision_bump, std::uint64_t lineage);

  raft::Index applied_index() const { return applied_index_; }
  raft::Term applied_term() const { return applied_term_; }
  std::int64_t cluster_time_ms() const { return cluster_time_ms_; }

  mvcc::Store& store() { return *store_; }
  const mvcc::Store& store() const { return *store_; }
  const lease::Lessor& lessor() const { return lessor_; }
  const auth::Accounts& accounts() const { return accounts_; }
  const Alarms& alarms() const { return alarms_; }
  const Membership& membership() const { return membership_; }
  const RevisionTimes& revision_times() const { return revision_times_; }

  // Counts what was applied since this process began, without the contents of snapshots.
  struct Totals {
    std::uint64_t puts = 0;
    std::uint64_t deletes = 0;
    std::uint64_t transactions = 0;
    std::uint64_t expired_leases = 0;
  };
  const Totals& totals() const { return totals_; }

  // Becomes the state of a snapshot that was just loaded.
  void take_over(StateMachine&& other);
  // Returns everything but the records. Those are read from the storage once it has committed the
  // present state.
  SnapshotState snapshot_state(std::uint64_t cluster_id) const;
  // Turns the head of a snapshot into what a store keeps beside records and leases.
  static std::vector<mvcc::Write> position_of(const SnapshotHead& head);

  // Returns all changes since the last batch, together with the applied index and term, the cluster
  // time, changed leases and alarms. One transaction writes them, so a store is always consistent.
  std::shared_ptr<const mvcc::Batch> take_batch();

 private:
  Result<void> load_position();
  void skip_revisions(std::int64_t count);
  template <class Part>
  Result<void> load_part(std::string_view key, Part& part);
  Result<Outcome> apply_request(const Proposal& proposal, google::protobuf::Message* response);
  Outcome apply_to_accounts(const Proposal& proposal, google::protobuf::Message* response);
  api::Reply<void> log_in(const Login& login, google::protobuf::Message* response);

  api::Reply<void> check(const Proposal& proposal) const;
  Outcome apply_put(const etcdserverpb::PutRequest& request, google::protobuf::Message* response);
  Outcome finish_walk(const Proposal& proposal, google::protobuf::Message* response);
  void end_leases(const Proposal& proposal, google::protobuf::Message* response, Outcome& outcome);
  void add_to_totals(const mvcc::RevisionEvents& events);
  Outcome apply_lease_grant(const etcdserverpb::LeaseGrantRequest& request,
                            google::protobuf::Message* response);
  Outcome apply_alarm_change(const AlarmChange& change, google::protobuf::Message* response);

  const mvcc::Storage* storage_;
  std::unique_ptr<mvcc::Store> store_;
  lease::Lessor lessor_;
  auth::Accounts accounts_;
  Alarms alarms_;
  Membership membership_;
  RevisionTimes revision_times_;
  raft::Index applied_index_ = 0;
  raft::Term applied_term_ = 0;
  std::int64_t cluster_time_ms_ = 0;
  Totals totals_;
  std::optional<EntryWalk> walk_;  // of the entry that prepare() has begun
};

}  // namespace conclave::replica
