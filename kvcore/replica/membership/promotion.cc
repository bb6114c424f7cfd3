#include "conclave/replica/membership/promotion.h"

#include <utility>

namespace conclave::replica {
namespace {

// A learner may lag by this much, because under load a follower never catches up completely.
constexpr raft::Index kLagEntriesMax = 1000;

// Once the learner is promoted, every write waits for it. So the learner must have the data, and
// must have run for a while. It counts as reachable for an election timeout after its last message.
bool can_vote(const Core& core, const Contacts& contacts, raft::NodeId learner, Instant now) {
  const raft::ProgressView progress = core.raft.progress().at(learner);
  const bool has_data = progress.state == raft::ProgressState::replicate && !progress.voteless &&
                        progress.match + kLagEntriesMax >= core.raft.log().committed();
  return has_data && contacts.is_steady(learner, 2 * core.options.election_timeout(), now);
}

}  // namespace

void promote_if_due(const Core& core, const Contacts& contacts, Proposals& proposals, Instant now) {
  if (!core.leads()) return;
  for (const raft::NodeId learner : core.raft.config().learners) {
    if (!has_late_vote(learner)) continue;
    // A member publishes its name once it has installed the cluster's state.
    const Member* member = core.state.membership().find(learner);
    if (member == nullptr || member->name.empty()) continue;
    if (!can_vote(core, contacts, learner, now)) continue;
    Proposal proposal;
    proposal.mutable_member_change()->set_kind(MemberChange::PROMOTE);
    proposal.mutable_member_change()->mutable_member()->set_id(learner);
    proposals.propose_own(std::move(proposal), now);
    return;
  }
}

}  // namespace conclave::replica
