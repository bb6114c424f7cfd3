#pragma once

#include "conclave/base/level.h"
#include "conclave/replica/core.h"
#include "conclave/replica/storage/checkpoints.h"
#include "conclave/replica/writes/proposals.h"

namespace conclave::replica {

// Returns the cluster's level, which says what formats the members may use (see LEVELS.md). This is
// the level that the membership records, or a higher level if the stored data require it.
Level cluster_level(const StateMachine& state);

// Returns a proposal that only raises the cluster's level to `level`.
Proposal level_proposal(Level level);

// Proposes to raise the cluster's level once all members support a higher level. A member never
// proposes a level that it could not apply itself. The recorded level never falls, not even when a
// snapshot is installed, so a member that is too old for that level stays excluded.
class LevelUpgrade {
 public:
  LevelUpgrade(Core& core, Proposals& proposals, Checkpoints& checkpoints);

  // Returns false if `peer` is below the cluster's level, so that its messages must be ignored.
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
