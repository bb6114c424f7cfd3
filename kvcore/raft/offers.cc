// Offers: if the leader and one follower form a quorum, the follower may commit the entries that
// the leader has synced, without waiting for the commit index. DESIGN.md explains why that is safe.
#include <algorithm>

#include "conclave/base/check.h"
#include "conclave/raft/node.h"

namespace conclave::raft {

bool Node::any_two_are_quorum() const {
  return config_.voters.size() <= 3 && !config_.joint();
}

// Whether this leader and the follower are a quorum for everything in the log, now and later.
// Message::wants_offers says separately whether the follower may vote.
bool Node::is_quorum_with(NodeId follower) const {
  const bool is_config_final = pending_config_index_ <= log_.applied();
  return any_two_are_quorum() && is_config_final && votes() && config_.is_voter(follower) &&
         committed_in_own_term();
}

bool Node::takes_offers(NodeId follower) const {
  return progress_.at(follower).wants_offers && is_quorum_with(follower);
}

void Node::offer_persisted() {
  if (log_.persisted() <= maybe_committed() || withheld_ > log_.applied()) return;
  for (const auto& [id, progress] : progress_) {
    // Reads wait for the offered index, so skip followers that are unreachable or await a snapshot.
    if (!takes_offers(id) || progress.state() != ProgressState::replicate) continue;
    offer_ = log_.persisted();
    send_append(id);
  }
}

void Node::withhold_offers() {
  CONCLAVE_CHECK(role_ == Role::leader, "only a leader makes offers");
  withheld_ = log_.last_index();
}

// An offer stays valid until the leadership ends, even if the conditions for it no longer hold.
Index Node::maybe_committed() const {
  return std::max(log_.committed(), offer_);
}

// Returns true if the offer is new. Beyond `matched`, this log may differ from the leader's.
bool Node::accept_offer(Index offer, Index matched) {
  const Index accepted = std::min(offer, matched);
  if (voteless_ || accepted <= offer_) return false;
  offer_ = accepted;
  commit_offered();
  return true;
}

void Node::commit_offered() {
  log_.commit_to(std::min(offer_, log_.persisted()));
}

void Node::check_offer() const {
  if (offer_ <= log_.committed()) return;
  CONCLAVE_CHECK(log_.term_at(offer_) == hard_state_.term, "an open offer of another term's entry");
  CONCLAVE_CHECK(!voteless_, "an offer counts on a node without a vote");
  if (role_ != Role::leader) return;
  CONCLAVE_CHECK(offer_ <= log_.persisted(), "the leader offers what is not on its disk");
  CONCLAVE_CHECK(any_two_are_quorum(), "an open offer where two nodes are no quorum");
  CONCLAVE_CHECK(pending_config_index_ <= log_.applied() || pending_config_index_ > offer_,
                 "an offer of a configuration change that is not applied");
}

}  // namespace conclave::raft
