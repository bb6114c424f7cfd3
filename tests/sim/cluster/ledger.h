#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "conclave/replica/replica.h"

#include "tests/sim/cluster/trace.h"
#include "tests/support/simulated/memory_storage.h"

namespace conclave::sim {

// The state of a key from one revision on. Without a value the key did not exist.
struct Version {
  std::int64_t revision = 0;
  std::optional<mvccpb::KeyValue> kv;
};

// A digest of everything that members must agree on once they have applied the same entries.
std::uint64_t digest_of(const replica::StateMachine& state);

// Whether the members for which `has` is true are a quorum, in both halves of a joint
// configuration.
bool is_quorum(const raft::ConfigState& config, const std::function<bool(raft::NodeId)>& has);

// The one history that all members must share. Each entry is taken from the first member that knew
// it to be committed, and is applied to a witness: a state machine that no fault touches.
//
// Checked at every step of every member:
// - Each index has one committed entry, on every member and at every time.
// - An entry was on the disks of a quorum when it first counted as committed.
// - Each term has at most one leader, and that has everything that was committed before.
// - A member's vote counts for one candidate in a term. It may give a second one only after it has
//   lost the first with its disk, and only if the first candidate never leads in that term.
// - Members that have applied the same entries are equal, and equal to the witness.
// - A value that begins with "u" is written once.
// - While a NOSPACE alarm is raised, nothing is added.
class Ledger {
 public:
  Ledger(Trace& trace, const std::vector<replica::Member>& members);

  // Whether the member's disk has the entry, or had it until the disk was damaged.
  std::function<bool(raft::NodeId, raft::Index, raft::Term)> is_durable;
  // Called after each entry that the witness applies, with its effect on leases.
  struct LeaseEnd {
    std::int64_t lease;
    bool expired;  // else revoked
  };
  std::function<void(const std::vector<LeaseEnd>&)> on_leases_ended;
  // A lease was granted or renewed, and lives for its TTL from now on.
  std::function<void(std::int64_t lease, bool by_renewal)> on_lease_touched;
  std::function<void(raft::Index)> on_entry;     // after each one that changes the state
  std::vector<std::function<void()>> on_change;  // after each new revision or lease end

  // `seen`: the index up to which the member's log was examined since its process started.
  void observe(raft::NodeId id, const replica::Replica& replica, raft::Index& seen);

  void note_vote(raft::NodeId voter, raft::Term term, raft::NodeId candidate);

  raft::Index last_index() const { return entries_.size() + kFirst; }
  // 0 if the entry is not committed.
  raft::Term term_of(raft::Index index) const;
  const replica::StateMachine& witness() const { return witness_; }
  std::int64_t revision() const { return witness_.store().current_revision(); }

  // The versions of a key, oldest first; empty if it never existed.
  const std::vector<Version>& versions(const std::string& key) const;
  const mvccpb::KeyValue* at(const std::string& key, std::int64_t revision) const;
  // The keys of [begin, end) at a revision, by key.
  std::vector<const mvccpb::KeyValue*> range(const std::string& begin, const std::string& end,
                                             std::int64_t revision) const;
  const std::map<std::int64_t, mvcc::SharedEvents>& events() const { return events_; }
  // The revision that first wrote this value, or 0.
  std::int64_t revision_of_value(const std::string& value) const;
  // Whether these alarms were raised after some entry in [first, last].
  bool had_alarms(const etcdserverpb::AlarmResponse& response, raft::Index first,
                  raft::Index last) const;

 private:
  static constexpr raft::Index kFirst = 1;  // the position before every log
  struct Known {
    raft::Term term;
    std::uint32_t crc;
  };

  void commit(raft::NodeId id, const replica::Replica& replica, const raft::Entry& entry);
  void check_quorum(raft::NodeId id, const replica::Replica& replica, const raft::Entry& entry);
  void check_leader(raft::NodeId id, const replica::Replica& replica);
  void check_state(raft::NodeId id, const replica::Replica& replica);
  void apply(const raft::Entry& entry);
  void apply_config(const raft::Entry& entry);
  void tell_of_touches(const replica::Proposal& proposal, bool granted) const;
  void keep_alarms(raft::Index index);
  void keep(const mvcc::SharedEvents& events);

  Trace& trace_;
  std::vector<Known> entries_;
  test::MemoryStorage storage_;
  replica::StateMachine witness_;
  std::map<raft::Term, raft::NodeId> leaders_;
  std::map<std::pair<raft::Term, raft::NodeId>, raft::NodeId> votes_;  // the last of each voter
  std::set<std::pair<raft::Term, raft::NodeId>> abandoned_;  // candidates whose voter voted again
  std::map<raft::NodeId, raft::ConfigState> configs_;  // of each member, after its last step
  std::map<raft::NodeId, raft::Index> compared_;       // the applied index at the last comparison
  std::map<raft::Index, std::uint64_t> digests_;
  std::map<std::string, std::vector<Version>> versions_;
  std::map<std::int64_t, mvcc::SharedEvents> events_;
  std::map<std::string, std::int64_t> values_;
  std::map<raft::Index, std::string> alarms_{{kFirst, ""}};  // by the entry that changed them
};

}  // namespace conclave::sim
