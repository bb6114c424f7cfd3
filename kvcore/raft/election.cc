// Elections: paper, section 5.2 and 5.4.1; PreVote and CheckQuorum: thesis, 9.6 and 6.2; the
// transfer's immediate campaign: thesis, 3.10.
#include <algorithm>
#include <utility>

#include "conclave/base/check.h"
#include "conclave/raft/node.h"

namespace conclave::raft {

bool Node::in_lease() const {
  return options_.check_quorum && leader_ != 0 && election_elapsed_ < options_.election_ticks;
}

// Handles a message with another term than this node's: enters a higher term if the message
// justifies that. Returns whether the caller should go on to handle the message itself.
bool Node::step_other_term(const Message& message) {
  const bool vote_request =
      message.kind == MessageKind::vote || message.kind == MessageKind::pre_vote;
  if (message.term > hard_state_.term) {
    // A node that no longer hears the leader must not depose it while this node still hears it.
    if (vote_request && !message.leadership_transfer && in_lease()) return false;
    if (message.kind == MessageKind::pre_vote) return true;
    // A granted pre-vote names the term of the future election, which no node has entered yet.
    if (message.kind == MessageKind::pre_vote_response && !message.rejected) return true;
    const bool from_leader = message.kind == MessageKind::append ||
                             message.kind == MessageKind::heartbeat ||
                             message.kind == MessageKind::snapshot;
    become_follower(message.term, from_leader ? message.from : 0);
    return true;
  }
  if (message.kind == MessageKind::pre_vote) {
    send({.kind = MessageKind::pre_vote_response,
          .to = message.from,
          .log_term = log_.term_at(settled()).value_or(0),
          .commit = settled(),
          .rejected = true});
  } else if ((options_.check_quorum || options_.pre_vote) &&
             (message.kind == MessageKind::append || message.kind == MessageKind::heartbeat)) {
    // Respond to a leader of an older term, so that it sees our term and steps down. Otherwise this
    // node would stay cut off: it ignores that leader, and the others ignore its vote requests.
    send({.kind = MessageKind::append_response, .to = message.from});
  }
  return false;
}

// Adopts the commit index from a rejected vote. A removed leader may be the only node that knows
// that its removal is committed. It rejects candidates because its log is longer, and never
// campaigns, so without this no node could win. The index is safe to adopt if our entry there has
// the same term, since all earlier entries then match too.
void Node::learn_commit(const Message& refusal) {
  if (log_.matches({.term = refusal.log_term, .index = refusal.commit})) {
    log_.commit_to(refusal.commit);
  }
}

bool Node::can_campaign() const {
  if (!votes() || is_halted_ || installing_ != 0 || snapshot_to_install_) return false;
  // A committed change that is not applied yet might remove this node, or change whose votes count.
  return !log_.has_config_change(std::max(log_.applied(), log_.compacted().index) + 1,
                                 log_.committed());
}

void Node::campaign() {
  if (role_ == Role::leader || rest_ticks_ > 0 || !can_campaign()) return;
  start_campaign(options_.pre_vote ? Campaign::pre_election : Campaign::election);
}

void Node::start_campaign(Campaign kind) {
  if (kind == Campaign::pre_election) {
    // A pre-election changes neither the term nor the vote.
    votes_received_.clear();
    role_ = Role::pre_candidate;
    leader_ = 0;
    send_vote_requests(kind);
    record_vote(options_.id, true);
    return;
  }
  reset(hard_state_.term + 1);
  role_ = Role::candidate;
  hard_state_.vote = options_.id;
  own_vote_wanted_ = hard_state_.term;
  send_vote_requests(kind);
}

void Node::send_vote_requests(Campaign kind) {
  const bool pre = kind == Campaign::pre_election;
  std::set<NodeId> voters = config_.voters;
  voters.insert(config_.voters_outgoing.begin(), config_.voters_outgoing.end());
  voters.erase(options_.id);
  for (const NodeId voter : voters) {
    send({.kind = pre ? MessageKind::pre_vote : MessageKind::vote,
          .to = voter,
          .term = hard_state_.term + (pre ? 1 : 0),
          .log_index = log_.last_index(),
          .log_term = log_.last_term(),
          .leadership_transfer = kind == Campaign::transfer});
  }
}

void Node::handle_vote_request(const Message& message) {
  const bool pre = message.kind == MessageKind::pre_vote;
  const bool free_to_vote = hard_state_.vote == message.from ||
                            (hard_state_.vote == 0 && leader_ == 0) ||
                            (pre && message.term > hard_state_.term);
  const bool granted =
      free_to_vote && log_.up_to_date({.term = message.log_term, .index = message.log_index});
  Message response{.kind = pre ? MessageKind::pre_vote_response : MessageKind::vote_response,
                   .to = message.from,
                   .rejected = !granted,
                   .voteless = voteless_};
  // A granted pre-vote names the term that the candidate asked for, a refusal our current term.
  if (granted) response.term = message.term;
  if (granted && !pre) {
    election_elapsed_ = 0;
    hard_state_.vote = message.from;
  }
  if (!granted) {
    response.commit = settled();
    response.log_term = log_.term_at(settled()).value_or(0);
  }
  send(std::move(response));
}

void Node::record_vote(NodeId from, bool granted) {
  votes_received_.emplace(from, granted);
  const VoteResult result = quorum_vote(config_, votes_received_);
  if (result == VoteResult::lost) {
    become_follower(hard_state_.term, 0);
  } else if (result == VoteResult::won && role_ == Role::pre_candidate) {
    start_campaign(Campaign::election);
  } else if (result == VoteResult::won && votes_received_.contains(options_.id)) {
    // This node leads only once its own vote is on disk, even if the others' votes suffice.
    // Otherwise it could crash, win the same term again, and fill the same positions with other
    // entries.
    become_leader();
    broadcast_append();
  }
}

void Node::become_leader() {
  CONCLAVE_CHECK(role_ == Role::candidate, "a leader that was no candidate");
  reset(hard_state_.term);
  role_ = Role::leader;
  leader_ = options_.id;
  if (Progress* own = progress_of(options_.id); own != nullptr) {
    own->accepted(log_.persisted());
    own->become_replicate();
    own->recently_active = true;
  }
  // An inherited entry may be a configuration change, which must be applied before the next is
  // proposed.
  pending_config_index_ = log_.last_index();
  uncommitted_bytes_ = log_.payload_bytes(log_.committed() + 1, log_.last_index());
  // Entries of earlier terms are committed only together with a later one of the leader's own term
  // (paper, 5.4.2), so append an empty one at once.
  std::vector<Entry> first(1);
  append_own(std::move(first));
}

}  // namespace conclave::raft
