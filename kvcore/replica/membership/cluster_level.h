#pragma once

#include <optional>
#include <string>

#include "conclave/base/level.h"
#include "conclave/replica/core.h"
#include "conclave/replica/storage/checkpoints.h"
#include "conclave/replica/writes/proposals.h"

namespace conclave::replica {

// The cluster's level, as LEVELS.md describes it: what may be proposed, and when the level rises.

// The level that the membership records, or a higher one that the data need.
Level cluster_level(const StateMachine& state);

// Returns upgrade_needed if some member might not apply the proposal as this one does.
std::optional<api::Refusal> refuse_for_level(const Core& core, const Proposal& proposal);
// The text of that refusal, with the members that stand in the way.
std::string upgrade_advice(const Core& core);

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

  void greeted(raft::NodeId peer, Level level);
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
  bool repeats_ = false;  // a member may lack the recorded level
};

}  // namespace conclave::replica
