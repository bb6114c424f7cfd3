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

// These functions prepare the state of a new or forced cluster before the member runs. The caller
// must commit and sync a returned batch before the member contacts its peers. From then on the
// store defines the membership, whatever options a later start has.

using api::kRevisionBump;

// A founding member's log begins after this position, as if a snapshot had installed the founders.
inline constexpr raft::LogPosition kFounding{1, 1};

// Builds the initial state of a cluster of `founders`, and applies the entries of `log` up to
// `committed`. The storage must be empty. At a member's first start, `log` is empty too. Returns
// the same errors as apply_log().
Result<std::shared_ptr<const mvcc::Batch>> rebuild_store(const mvcc::Storage& storage,
                                                         const std::vector<Member>& founders,
                                                         std::span<const raft::Entry> log,
                                                         raft::Index committed);

// Returns the entries that a new Raft leader must propose before any others; see BEGINNINGS.md.
std::vector<Proposal> first_proposals(const Core& core);

// Returns true if the old, `running` cluster could keep a quorum while the `restored` cluster has
// one too. Returns false if `running` lists `self`, because the restore took that member from it.
bool outlasts_restore(const Membership& running, const Membership& restored, const Member& self);

// Returns the log entry that makes `self` the only member, after the others are lost for good. The
// member keeps all earlier entries, even if they seem uncommitted, because some may have been
// acknowledged to clients. `last` has the log's last index and the highest known term.
//
// Changes that this member never received are lost, but clients may have seen their revisions. So
// the revision rises by `revision_bump`, and all older revisions count as compacted. Fencing tokens
// then keep increasing, and watchers get an error.
//
// Get `lineage` from Membership::next_lineage(). Non-empty `peer_urls` replace the stored URLs.
raft::Entry force_new_cluster_entry(raft::LogPosition last, const Member& self,
                                    std::int64_t revision_bump, std::uint64_t lineage = 0,
                                    const std::vector<std::string>& peer_urls = {});

// Applies `log` up to its last force_new_cluster_entry(), which makes that entry's member the only
// voter, even if it had been removed. Returns null if there is no such entry left to apply. Call
// this at every start, because Raft cannot apply such an entry. Fails as apply_log() does.
Result<std::shared_ptr<const mvcc::Batch>> apply_force_new_cluster(
    const mvcc::Storage& storage, std::span<const raft::Entry> log);

// Applies the entries of `log` that `state` lacks, up to `last`. Fails with Errc::corrupt if an
// entry is unreadable, or if there is a gap between `state` and `log`. Passes on store errors.
Result<void> apply_log(StateMachine& state, std::span<const raft::Entry> log, raft::Index last);

}  // namespace conclave::replica
