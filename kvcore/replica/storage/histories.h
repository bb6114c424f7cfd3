#pragma once

#include <map>
#include <string>

#include "conclave/replica/core.h"

namespace conclave::replica {

// Compacts the Raft log, and keeps the digest of the last dropped entry for Histories to compare.
void compact_log(Core& core, raft::Index index);

// Detects that the members' logs have diverged, for example after a disk was reset to an earlier
// snapshot, and then halts all members. HISTORIES.md explains why each check proves a divergence.
class Histories {
 public:
  explicit Histories(Core& core) : core_(core) {}

  // Adds this member's landmark, which says how far it has applied, to an outgoing message.
  void stamp(raft::Message& message) const;
  // Returns false if Raft must not see the message. For a snapshot, pass its state as `arrived`.
  bool accepts(const raft::Message& message, std::uint64_t data_incarnation,
               const StateMachine* arrived = nullptr);
  std::string describe() const;                        // explains the halt to the operator
  bool has_lost_log() const { return has_lost_log_; }  // true if a peer remembers a longer log

 private:
  Core& core_;
  std::map<raft::NodeId, Landmark> landmarks_;  // the last landmark that each peer has sent
  // For each peer, the highest index that it has applied. Its log must never become shorter.
  std::map<raft::NodeId, raft::Index> kept_;
  bool has_lost_log_ = false;
};

}  // namespace conclave::replica
