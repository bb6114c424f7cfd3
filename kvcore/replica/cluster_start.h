#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/mvcc/storage.h"
#include "conclave/raft/log.h"
#include "conclave/raft/types.h"
#include "conclave/replica/membership.h"

namespace conclave::replica {

// Each function here returns the batch that starts a cluster. The caller must commit and sync it
// before the member talks to others: from then on the store defines the membership, whatever the
// options of a later start say.

// Added to the revisions when a cluster begins anew with old data. It is more than a cluster makes
// in a year at 30,000 changes a second, and small enough that revisions stay exact in JSON after
// some thousand such starts.
inline constexpr std::int64_t kRevisionBump = 1'000'000'000'000;

// Begins a new cluster of `members`, whose log goes on after `beginning`. The store must be empty.
std::shared_ptr<const mvcc::Batch> begin_cluster(const mvcc::Storage& storage,
                                                 const std::vector<Member>& members,
                                                 raft::LogPosition beginning);

// Lets `self` go on alone, when the other members are lost for good. It keeps everything in its
// store and `log`, whether the lost members had committed it or not: some of it may have been
// acknowledged, and no other member can tell.
//
// Caveat: changes that this member had not received are lost. Clients may have seen their
// revisions, so the new ones begin `revision_bump` higher and everything older counts as compacted:
// fences go on growing, and watchers are told.
//
// Errors: Errc::corrupt: an entry cannot be read, or the log does not go on where the store ends;
// those of the store.
Result<std::shared_ptr<const mvcc::Batch>> go_on_alone(const mvcc::Storage& storage,
                                                       std::span<const raft::Entry> log,
                                                       Member self, std::int64_t revision_bump);

}  // namespace conclave::replica
