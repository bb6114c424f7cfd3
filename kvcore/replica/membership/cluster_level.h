#pragma once

#include "conclave/base/level.h"
#include "conclave/replica/core.h"
#include "conclave/replica/storage/checkpoints.h"
#include "conclave/replica/writes/proposals.h"

namespace conclave::replica {

// The cluster's level, as LEVELS.md describes it: what it is, and when it rises.

// The level that the membership records, or a higher one that the data need.
Level cluster_level(const StateMachine& state);

// An entry that changes nothing but the cluster's level.
Proposal level_proposal(Level level);

// Proposes the next level once all members have reached it.
//
// Invariants:
// - The recorded level never falls, not even with a snapshot. So a member that is too old for it
//   stays unheard.
// - A member proposes no level that it could not apply itself.
class LevelUpgrade {
 public:
  LevelUpgrade(Core& core, Proposals& proposals, Checkpoints& checkpoints);

  // Whether to take the messages of this member.
  bool accepts(raft::NodeId peer) const;
  void proceed(Instant now);

 private:
  Level level_of_all() const;
  Level level_to_propose() const;

  Core& core_;
  Proposals& proposals_;
  Checkpoints& checkpoints_;
  Level flushed_;
  Level proposed_ = kUnknownLevel;
  Instant proposed_at_{};
};

}  // namespace conclave::replica
