#pragma once

#include <cstdint>
#include <map>

#include "conclave/replica/core.h"

namespace conclave::replica {

// Monitors the network paths between the Raft leader and its followers, and makes the leader step
// down if its paths to a majority are broken.
//
// Heartbeats do not prove that a path works, because they are small and have their own connection.
// So each member counts what it receives from each peer on the connection for bulk data, and
// reports the count in heartbeats and their responses. A path is broken if data was sent and the
// count does not rise. The count still rises with a slow disk or a slow link, because partial
// messages count too.
//
// Time is counted in ticks, so that a paused process does not blame the network.
class Paths {
 public:
  explicit Paths(Core& core) : core_(core) {}

  // `pending_bytes` is the total size of this member's unfinished writes.
  void tick(std::uint64_t pending_bytes);
  // Call sending() for each message to a peer, and received() for each message from a peer.
  void sending(raft::NodeId to, PeerContent& content);
  void received(raft::NodeId from, const PeerContent& content);
  void piece_arrived(raft::NodeId from) { ++peers_[from].arrivals; }
  // Set `hides` if the link cannot report partial messages. Long messages then get more time.
  void hide_pieces(raft::NodeId peer, bool hides) { peers_[peer].hides_chunks = hides; }

  // Returns true if commits have been stuck for kStallTimeout, even across changes of the leader.
  bool commit_hangs() const { return core_.has_leader() && stuck_time_ >= kStallTimeout; }
  // Returns true if this follower's forwarded writes have recently been stuck most of the time.
  bool forward_hangs() const { return reign_.blocked_time >= kStallTimeout; }
  std::uint64_t abdications() const { return abdications_; }

 private:
  struct Peer {
    // The number of messages and partial messages from the peer on the bulk lane. It starts at 1,
    // because 0 in a heartbeat means that the sender does not count.
    std::uint64_t arrivals = 1;
    bool hides_chunks = false;
    Duration shunned_for{};  // a peer that failed to lead is not made leader for this long
  };
  // The state of the path from this member to one peer. It is reset when the leader changes.
  struct Path {
    std::uint64_t arrivals = 0;  // how many of our bulk messages the peer has reported receiving
    Duration silence{};          // the time since the peer's last report
    Duration wait{};             // how long sent data has waited for `arrivals` to rise
    Duration grace{};            // the extra time that a slow link may need for the data in flight
    Duration complaint{};        // how long the follower has reported that its writes are stuck
    bool is_leaving = false;
  };
  // The state that is reset when the term or the Raft leader changes.
  struct Reign {
    raft::Term term = 0;
    raft::NodeId leader = 0;
    std::map<raft::NodeId, Path> paths{};
    raft::Index committed = 0;  // the leader's commit index
    Duration commit_wait{};
    bool is_stuck = false;  // true if the leader cannot commit, or lacks working paths to a quorum
    bool wants_probe = false;
    Duration blocked_time{};
    bool has_forwarded = false;  // true if a write was forwarded since the leader's count last rose
  };

  void follow_leader();
  void tick_leader();
  void tick_follower();
  void step_down(const std::map<raft::NodeId, raft::ProgressView>& progress);
  Duration time_for_entries_after(raft::Index index) const;
  Duration overdue(raft::NodeId peer) const;
  // Returns the wait after which a path is suspect. After twice that time it counts as broken.
  Duration timeout() const;

  Core& core_;
  std::map<raft::NodeId, Peer> peers_;
  Reign reign_;
  Duration time_for_bytes_{};  // the time that a slow link may need for the writes in flight
  raft::Index stuck_at_ = 0;   // the highest commit index of any leader
  Duration stuck_time_{};
  Duration probe_pause_{};
  std::uint64_t abdications_ = 0;
};

}  // namespace conclave::replica
