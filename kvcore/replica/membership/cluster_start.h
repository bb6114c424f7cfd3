#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "conclave/api/revision_bump.h"
#include "conclave/base/result.h"
#include "conclave/mvcc/storage.h"
#include "conclave/raft/log.h"
#include "conclave/raft/types.h"
#include "conclave/replica/membership/membership.h"

namespace conclave::replica {

struct Core;
class StateMachine;

// How a cluster begins, or begins anew, before its member runs. The caller must commit and sync the
// batches that it gets here before the member talks to others: from then on the store defines the
// membership, whatever the options of a later start say.

using api::kRevisionBump;

// The log of a founder begins after this position, as if after a snapshot of the founders.
inline constexpr raft::LogPosition kFounding{1, 1};

// Builds the first state of a cluster of `founders`, and applies the entries of `log` up to
// `committed` to it. The storage must be empty. At a member's first start, `log` is empty too.
// It returns the same errors as apply_log().
Result<std::shared_ptr<const mvcc::Batch>> rebuild_store(const mvcc::Storage& storage,
                                                         const std::vector<Member>& founders,
                                                         std::span<const raft::Entry> log,
                                                         raft::Index committed);

// What a member proposes before all else when it begins to lead; see BEGINNINGS.md.
std::vector<Proposal> first_proposals(const Core& core, bool has_peer_without_dating);

// Whether the `running` cluster could go on serving beside a majority of the `restored` one, which
// has `self`. A cluster that lists `self` has lost a member by that restore.
bool outlasts_restore(const Membership& running, const Membership& restored, const Member& self);

// The entry with which `self` goes on alone, when the other members are lost for good. The member
// keeps all entries before it, whether the lost members had committed them or not: some may have
// been acknowledged, and no other member can tell. `last`: the end of the log, with the highest
// term that the member knows.
//
// Caveat: changes that this member had not received are lost. Clients may have seen their
// revisions, so the new ones begin `revision_bump` higher and everything older counts as compacted:
// fences go on growing, and watchers are told.
//
// `lineage` is a Membership::next_lineage(). `peer_urls`, if any, replace the stored ones.
raft::Entry force_new_cluster_entry(raft::LogPosition last, const Member& self,
                                    std::int64_t revision_bump, std::uint64_t lineage = 0,
                                    const std::vector<std::string>& peer_urls = {});

// Applies `log` up to its last force_new_cluster_entry(); null if the store has that already, or
// there is none. Call it at each start, since raft cannot apply such an entry. Errors: as of
// apply_log().
//
// Invariant: after such an entry, its member is the only voter, and does not count as removed.
Result<std::shared_ptr<const mvcc::Batch>> apply_force_new_cluster(
    const mvcc::Storage& storage, std::span<const raft::Entry> log);

// Applies the entries of `log` that `state` lacks, up to `last`. Errors: Errc::corrupt: an entry
// cannot be read, or the log does not go on where the state ends; those of the store.
Result<void> apply_log(StateMachine& state, std::span<const raft::Entry> log, raft::Index last);

}  // namespace conclave::replica
