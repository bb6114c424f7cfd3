#include "conclave/failover/failsafe/cold_start.h"

#include <algorithm>
#include <utility>

namespace conclave::election {
namespace {

// Whether the candidate `listed` has restarted: its newest status comes from another process.
bool is_replaced(const Snapshot& snapshot, const Peer& listed) {
  const Entry* newest = nullptr;
  for (const Entry* entry : snapshot.running()) {
    if (!entry->peer().is_same_candidate(listed)) continue;
    if (newest == nullptr || newest->revision < entry->revision) newest = entry;
  }
  return newest != nullptr && newest->failsafe.run != listed.run;
}

bool is_roster_replaced(const Snapshot& snapshot) {
  if (!snapshot.roster || snapshot.history.terms.empty()) return false;
  const Roster& roster = *snapshot.roster;
  // If the leader could not reach a peer, the peer's address may be one that many hosts share.
  if (roster.fault != FailsafeFault::none || roster.peers.empty()) return false;
  if (roster.term != snapshot.history.terms.back().id) return false;
  if (!is_replaced(snapshot, roster.leader)) return false;
  return std::ranges::all_of(roster.peers,
                             [&](const Peer& peer) { return is_replaced(snapshot, peer); });
}

}  // namespace

Instant ColdStart::observe(Instant now, const Snapshot& snapshot) {
  if (!is_roster_replaced(snapshot)) {
    forget();
    return Instant::max();
  }
  if (std::exchange(roster_revision_, snapshot.roster_revision) != snapshot.roster_revision) {
    replaced_since_ = now;
  }
  // A live leader adds new processes to its peer list as soon as it sees them. Allow a tenth of the
  // TTL for the write. The leader allows the same time for a lease renewal.
  return replaced_since_ + snapshot.roster.value().ttl / 10;
}

}  // namespace conclave::election
