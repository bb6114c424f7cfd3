#pragma once

#include <cstdint>

#include "conclave/replica/core.h"
#include "conclave/replica/membership/contacts.h"
#include "conclave/replica/writes/proposals.h"

// If a voter is added to a cluster of one, it may join as a learner (late_vote in rpc.proto). The
// leader promotes only such learners automatically, and recognizes them by the form of their member
// ids. Every release stores and forwards ids, so this mark survives restarts and snapshots, and
// needs no new cluster level.
namespace conclave::replica {

// These last 28 bits of an id hold the mark. One in 2^28 random ids of older releases matches.
inline constexpr raft::NodeId kLateVoteMask = 0xfffffff;
inline constexpr raft::NodeId kLateVoteMark = 0x1a7e07e;

constexpr bool has_late_vote(raft::NodeId member) {
  return (member & kLateVoteMask) == kLateVoteMark;
}

// Call this at each tick. If the promotion is refused or lost, the next tick proposes it again.
void promote_if_due(const Core& core, const Contacts& contacts, Proposals& proposals, Instant now);

}  // namespace conclave::replica
