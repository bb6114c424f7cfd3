#pragma once

#include <map>
#include <string>

#include "conclave/replica/core.h"

namespace conclave::replica {

// Compacts Raft's log, and keeps the digest of the last entry that it drops.
void compact_log(Core& core, raft::Index index);

// Finds out whether the members have two histories, as after a disk was reset to an earlier
// snapshot, and then halts them all. HISTORIES.md says why each rule is a proof.
class Histories {
 public:
  explicit Histories(Core& core) : core_(core) {}

  // Adds this member's landmark to a message that is about to leave.
  void stamp(raft::Message& message) const;
  // False: the message must not be stepped. `arrived` is the state that a snapshot brings.
  bool accepts(const raft::Message& message, std::uint64_t data_incarnation,
               const StateMachine* arrived = nullptr);
  std::string describe() const;                        // for the operator of a halted member
  bool has_lost_log() const { return has_lost_log_; }  // a peer remembers a longer one
  // Whether a peer was seen that would serve this restored state without dating it.
  bool has_peer_without_dating() const { return has_peer_without_dating_; }

 private:
  Core& core_;
  std::map<raft::NodeId, Landmark> landmarks_;  // the last that each peer has shown
  std::map<raft::NodeId, raft::Index> kept_;    // its log reaches this far for good
  bool has_lost_log_ = false;
  bool has_peer_without_dating_ = false;
};

}  // namespace conclave::replica
