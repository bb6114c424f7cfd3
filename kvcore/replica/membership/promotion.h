#pragma once

#include <cstdint>

#include "conclave/replica/core.h"
#include "conclave/replica/membership/contacts.h"
#include "conclave/replica/writes/proposals.h"

// If a voter is added to a cluster of one, it may join as a learner (see api/late_vote.h). The Raft
// leader promotes only such learners automatically, and recognizes them by the form of their member
// ids. Every release stores and forwards ids, so this mark survives restarts and snapshots, and
// needs no new cluster level.
namespace conclave::replica {

// Turns a random number into a member id that marks a learner for automatic promotion.
raft::NodeId id_for_late_vote(std::uint64_t random);
bool has_late_vote(raft::NodeId member);

// Call this at each tick. If the promotion is refused or lost, the next tick proposes it again.
void promote_if_due(const Core& core, const Contacts& contacts, Proposals& proposals, Instant now);

}  // namespace conclave::replica
