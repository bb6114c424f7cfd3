#pragma once

#include <cstdint>
#include <map>

#include "conclave/replica/core.h"

namespace conclave::replica {

// Judges the paths between the leader and its followers by what arrives, and makes a leader step
// down if its paths to a majority are broken.
//
// Heartbeats prove nothing about a path: they are small, and have a connection of their own. So
// each member counts what arrives from each peer on the bulk lane, and states the count in
// heartbeats and their responses. A path is broken if something was sent and the count stands
// still. A slow disk does not stop the count, and neither does a slow link, since a piece of a
// message counts too.
//
// Time is counted in ticks, so that a process that was paused does not blame the network.
class Paths {
 public:
  explicit Paths(Core& core) : core_(core) {}

  // `pending_bytes`: the size of the writes that wait at this member.
  void tick(std::uint64_t pending_bytes);
  // Call them with each message for a peer, and from one.
  void sending(raft::NodeId to, PeerContent& content);
  void received(raft::NodeId from, const PeerContent& content);
  void piece_arrived(raft::NodeId from) { ++peers_[from].arrivals; }
  // Whether the link to `peer` shows only whole messages. Long ones then get more time.
  void hide_pieces(raft::NodeId peer, bool hides) { peers_[peer].hides_pieces = hides; }

  // Whether one leader, or several in a row, have waited in vain for a commit.
  bool commit_hangs() const { return core_.has_leader() && stuck_time_ >= kStallTimeout; }
  // Whether the writes that this follower forwards have mostly been stuck of late.
  bool forward_hangs() const { return reign_.blocked_time >= kStallTimeout; }
  std::uint64_t abdications() const { return abdications_; }

 private:
  struct Peer {
    std::uint64_t arrivals = 1;  // from the peer; 0 would mean that there is no count
    bool hides_pieces = false;
    Duration shunned_for{};  // it has failed as a leader, or to become one
  };
  // The path from this member to a peer, under one leader.
  struct Path {
    std::uint64_t arrivals = 0;  // as the peer last stated
    Duration silence{};          // since then
    Duration wait{};             // for which that count should have risen
    Duration grace{};            // what a slow link may need for the bytes that it waits for
    Duration complaint{};        // for which the follower has said that its own writes are stuck
    bool is_leaving = false;
  };
  // What is forgotten when the leader changes.
  struct Reign {
    raft::Term term = 0;
    raft::NodeId leader = 0;
    std::map<raft::NodeId, Path> paths{};
    raft::Index committed = 0;  // by the leader
    Duration commit_wait{};
    bool is_stuck = false;  // the leader is
    bool wants_probe = false;
    Duration blocked_time{};
    bool has_forwarded = false;  // since the leader's count last rose
  };

  void follow_leader();
  void tick_leader();
  void tick_follower();
  void step_down(const std::map<raft::NodeId, raft::ProgressView>& progress);
  Duration time_for_entries_after(raft::Index index) const;
  Duration overdue(raft::NodeId peer) const;
  // A path is suspect after this time, and broken after twice as long.
  Duration patience() const;

  Core& core_;
  std::map<raft::NodeId, Peer> peers_;
  Reign reign_;
  Duration time_for_bytes_{};  // what a slow link may need for the writes under way
  raft::Index stuck_at_ = 0;   // the highest commit index of any leader
  Duration stuck_time_{};
  Duration probe_pause_{};
  std::uint64_t abdications_ = 0;
};

}  // namespace conclave::replica
