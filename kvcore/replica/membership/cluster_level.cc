#include "conclave/replica/membership/cluster_level.h"

#include <algorithm>

#include "conclave/base/check.h"
#include "conclave/replica/membership/cluster_start.h"

namespace conclave::replica {

Level cluster_level(const StateMachine& state) {
  const Level recorded = state.membership().level();
  if (recorded >= kAccountsLevel) return recorded;
  const bool has_accounts = state.accounts().revision() > 1;
  const bool has_skipped_revisions = state.store().compact_revision() >= kRevisionBump;
  return has_accounts || has_skipped_revisions ? kAccountsLevel : kFirstLevel;
}

Proposal level_proposal(Level level) {
  Proposal proposal;
  proposal.set_version(format_version(level));
  proposal.set_level(level);
  proposal.mutable_lease_renew();  // an empty renewal is a no-op
  return proposal;
}

LevelUpgrade::LevelUpgrade(Core& core, Proposals& proposals, Checkpoints& checkpoints)
    : core_(core),
      proposals_(proposals),
      checkpoints_(checkpoints),
      flushed_(core.state.membership().level()) {}

bool LevelUpgrade::accepts(raft::NodeId peer) const {
  const Level level = core_.peer_levels.last(peer);
  return level == kUnknownLevel || level >= core_.state.membership().level();
}

// The lowest level of all members, learners included. kUnknownLevel if any is disconnected.
Level LevelUpgrade::level_of_all() const {
  const raft::ConfigState& config = core_.state.membership().config();
  Level lowest = core_.options.level;
  for (const auto* group : {&config.voters, &config.voters_outgoing, &config.learners}) {
    for (const raft::NodeId id : *group) {
      if (id == core_.options.self.id) continue;
      lowest = std::min(lowest, core_.peer_levels.present(id));
    }
  }
  return lowest;
}

Level LevelUpgrade::level_to_propose() const {
  const Level present = cluster_level(core_.state);
  // Only the leader uses its peers' levels: a follower's proposal could be stale when it arrives.
  return core_.leads() ? std::max(present, level_of_all()) : present;
}

void LevelUpgrade::proceed(Instant now) {
  const Level recorded = core_.state.membership().level();
  CONCLAVE_CHECK(recorded >= flushed_, "the recorded level never falls");
  // An older release refuses the data directory only once the store has the new level, so flush.
  if (recorded > flushed_) checkpoints_.flush();
  flushed_ = recorded;
  if (recorded >= core_.options.level) return;
  if (!core_.is_ready() || !core_.may_send() || core_.draining) return;
  const Level level = level_to_propose();
  CONCLAVE_CHECK(level <= core_.options.level, "a member proposes no level above its own");
  const bool is_in_flight =
      level == proposed_ && now - proposed_at_ < core_.options.election_timeout();
  if (level <= recorded || is_in_flight) return;
  proposed_ = level;
  proposed_at_ = now;
  proposals_.propose_own(level_proposal(level), now);
}

}  // namespace conclave::replica
