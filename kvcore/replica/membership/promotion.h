#pragma once

#include <cstdint>

#include "conclave/replica/core.h"
#include "conclave/replica/membership/contacts.h"
#include "conclave/replica/writes/proposals.h"

// The leader promotes the learners that were added in place of a voter (api/late_vote.h), and no
// others. Their ids tell them apart. Every release stores and hands on an id, so this needs no
// level, and outlasts restarts and snapshots.
namespace conclave::replica {

// Makes the id of such a learner from a random number.
raft::NodeId id_for_late_vote(std::uint64_t random);
bool has_late_vote(raft::NodeId member);

// Call it at each tick. A proposal that is refused or lost is made again at the next one.
void promote_if_due(const Core& core, const Contacts& contacts, Proposals& proposals, Instant now);

}  // namespace conclave::replica
