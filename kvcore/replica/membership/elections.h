#pragma once

#include <optional>
#include <set>

#include "conclave/replica/core.h"

namespace conclave::replica {

// Notices changes of the leader, replaces a dead leader without waiting for an election timeout,
// and hands leadership over.
//
// Invariants:
// - A member that leads has its vote.
// - The leadership is offered only to another voter that has its vote, so raft accepts the offer.
class Elections {
 public:
  explicit Elections(Core& core) : core_(core) {}

  void tick(Instant now);
  // Whether this member has known no leader for three election timeouts, as in etcd. Its state may
  // then be old, and its clients should ask another member.
  bool is_cut_off(Instant now) const;
  // Whether this member started recently and has not seen a leader yet.
  bool awaits_first_leader(Instant now) const { return !has_known_leader_ && !is_cut_off(now); }

  // Returned if the leader or its term has changed since the last call.
  struct Change {
    bool began_to_lead = false;  // this member
    bool ceased_to_lead = false;
  };
  std::optional<Change> take_change();

  // Call it when the process of `peer` is surely gone. If `peer` led, the other members take turns
  // to ask for votes.
  void leader_gone(raft::NodeId peer, Instant now);
  void replace_leader(Instant now);
  // Postpones this member's campaign in favour of another one that asks for votes and can win.
  void give_way(const raft::Message& message, Instant now);
  // Records that a member is shutting down, so that it is not chosen as successor. Otherwise
  // members that stop together would pass the leadership back and forth.
  void note_leaving(const raft::Message& message);
  // When replace_leader() asks for votes next.
  std::optional<Instant> next_campaign() const;

  // Transfers leadership from this member to the one with the longest log, so that nobody has to
  // wait for an election. This may fail: the caller tries again.
  void hand_over();
  // Returns the reachable voter with the longest log that can take over; 0 if there is none.
  raft::NodeId best_successor() const;
  // `ready_number`: the oldest write to the log that is not synced yet; 0: none. `batch_number`:
  // the batch that the store has yet to commit; 0: none. Its size may take `time_for_batch`.
  void hand_over_if_disk_hangs(std::uint64_t ready_number, std::uint64_t batch_number,
                               Duration time_for_batch, Instant now);

 private:
  Duration campaign_wait();

  Core& core_;
  raft::LogPosition last_leader_;  // its term, and its id as `index`
  bool leads_ = false;
  bool has_known_leader_ = false;
  Instant led_at_{};  // the last tick at which there was a leader

  std::optional<Instant> campaign_at_;  // the leader is known to be gone
  int campaigns_ = 0;                   // since then, also by other members

  std::set<raft::NodeId> leaving_;

  // A job of a disk, and since when it is the oldest unfinished one.
  struct Wait {
    Duration note(std::uint64_t oldest, Instant now);  // returns how long it has lasted

    std::uint64_t job = 0;  // 0: none
    Instant since{};
  };
  Wait for_log_;
  Wait for_store_;
};

}  // namespace conclave::replica
