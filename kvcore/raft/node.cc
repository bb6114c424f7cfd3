#include "conclave/raft/node.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "conclave/base/check.h"

namespace conclave::raft {

Node::Node(Options options, InitialState initial, Random random)
    : options_(options),
      random_(random),
      log_(initial.compacted, std::move(initial.entries), initial.hard_state.commit,
           initial.applied),
      config_(std::move(initial.config)),
      config_index_(initial.applied),
      applied_config_(config_),
      voteless_(initial.voteless),
      hard_state_(initial.hard_state),
      taken_(log_.last_index()),
      applying_(log_.applied()) {
  CONCLAVE_CHECK(options_.id != 0, "a node without an id");
  CONCLAVE_CHECK(options_.heartbeat_ticks > 0 && options_.heartbeat_ticks < options_.election_ticks,
                 "heartbeats must be more frequent than elections");
  CONCLAVE_CHECK(options_.max_inflight_messages > 0, "an in-flight window of nothing");
  hard_state_taken_ = hard_state();
  // A crash may have come between writing an entry and writing the hard state after it. Then no
  // vote or acknowledgement of the entry's term has been sent, so this node only has to count that
  // term as seen.
  const bool has_entries = log_.last_index() > log_.compacted().index;
  if (has_entries && log_.last_term() > hard_state_.term) hard_state_ = {.term = log_.last_term()};
  // A leader proposes a configuration change only after it has applied the one before. So all
  // changes but the last are committed, even if the disk lacks the commit index that says so.
  log_.commit_to(log_.last_config_change_but_one());
  rebuild_progress();
  become_follower(hard_state_.term, 0);
  soft_state_taken_ = {leader_, role_};
}

void Node::reset(Term term) {
  if (hard_state_.term != term) {
    CONCLAVE_CHECK(term > hard_state_.term, "a term that goes back");
    hard_state_.term = term;
    hard_state_.vote = 0;
  }
  leader_ = 0;
  election_elapsed_ = 0;
  heartbeat_elapsed_ = 0;
  randomize_election_timeout();
  votes_received_.clear();
  own_vote_wanted_ = 0;
  transferee_ = 0;
  pending_config_index_ = 0;
  offer_ = 0;
  withheld_ = 0;
  uncommitted_bytes_ = 0;
  reads_.clear();
  for (auto& [id, progress] : progress_) progress = new_progress(log_.last_index() + 1);
}

void Node::become_follower(Term term, NodeId leader) {
  reset(term);
  role_ = Role::follower;
  leader_ = leader;
}

void Node::halt() {
  if (!std::exchange(is_halted_, true)) become_follower(hard_state_.term, 0);
}

void Node::randomize_election_timeout() {
  const auto ticks = static_cast<std::uint64_t>(options_.election_ticks);
  randomized_election_ticks_ = options_.election_ticks + static_cast<int>(random_.below(ticks));
}

HardState Node::hard_state() const {
  return {hard_state_.term, hard_state_.vote, log_.committed()};
}

// Votes and acknowledgements are promises, so they wait for the disk; all other messages may leave
// at once.
void Node::send(Message message) {
  message.from = options_.id;
  if (message.term == 0) message.term = hard_state_.term;
  message.wants_offers = !voteless_ && (message.kind == MessageKind::append_response ||
                                        message.kind == MessageKind::heartbeat_response ||
                                        message.kind == MessageKind::read_index);
  const bool promises = message.kind == MessageKind::append_response ||
                        message.kind == MessageKind::vote_response ||
                        message.kind == MessageKind::pre_vote_response;
  (promises ? messages_after_persist_ : messages_).push_back(std::move(message));
}

void Node::tick() {
  if (rest_ticks_ > 0) --rest_ticks_;
  if (role_ == Role::leader) {
    tick_leader();
    return;
  }
  ++election_elapsed_;
  if (election_elapsed_ < randomized_election_ticks_) return;
  // A node without a vote cannot campaign, but its clients must learn that it is cut off.
  if (!votes()) return forget_leader();
  election_elapsed_ = 0;
  campaign();
}

void Node::step(Message message) {
  if (message.to != options_.id || message.from == 0 || message.from == options_.id ||
      message.term == 0 || is_halted_) {
    return;
  }
  if (message.term != hard_state_.term && !step_other_term(message)) return;
  if (message.kind == MessageKind::vote || message.kind == MessageKind::pre_vote) {
    handle_vote_request(message);
  } else if (role_ == Role::leader) {
    step_leader(std::move(message));
  } else {
    step_follower(std::move(message));
  }
}

Index Node::settled() const {
  return options_.synchronous_storage ? log_.committed() : log_.settled();
}

Index Node::committable() const {
  if (installing_ != 0 || snapshot_to_install_) return applying_;
  return options_.synchronous_storage ? log_.committed() : std::min(settled(), log_.persisted());
}

bool Node::has_ready() const {
  return SoftState{leader_, role_} != soft_state_taken_ || hard_state() != hard_state_taken_ ||
         log_.last_index() > taken_ || snapshot_to_install_ || !messages_.empty() ||
         !messages_after_persist_.empty() || !read_states_.empty() || committable() > applying_;
}

Ready Node::take_ready() {
  check_invariants();
  Ready ready;
  ready.number = ++last_number_;
  if (const SoftState soft{leader_, role_}; soft != soft_state_taken_) {
    ready.soft_state = soft_state_taken_ = soft;
  }
  Unpersisted unpersisted{.number = ready.number};
  if (const HardState hard = hard_state(); hard != hard_state_taken_) {
    ready.must_sync = hard.term != hard_state_taken_.term || hard.vote != hard_state_taken_.vote ||
                      settled() < hard.commit;
    ready.hard_state = hard_state_taken_ = hard;
    unpersisted.commit = hard.commit;
  }
  unpersisted.vote_term = std::exchange(own_vote_wanted_, 0);
  if (snapshot_to_install_) {
    installing_ = unpersisted.snapshot_index = snapshot_to_install_->index;
    ready.snapshot = std::exchange(snapshot_to_install_, std::nullopt);
  }
  if (log_.last_index() > taken_) {
    ready.entries =
        log_.slice(taken_ + 1, log_.last_index(), std::numeric_limits<std::uint64_t>::max());
    taken_ = unpersisted.last_index = log_.last_index();
    ready.must_sync = true;
  }
  if (const Index to = committable(); to > applying_) {
    if (options_.copies_committed) {
      ready.committed = log_.slice(applying_ + 1, to, options_.max_bytes_per_apply);
    }
    ready.last_committed = applying_ = ready.committed.empty() ? to : ready.committed.back().index;
  }
  ready.messages.swap(messages_);
  ready.messages_after_persist.swap(messages_after_persist_);
  ready.read_states.swap(read_states_);
  // A driver need not report a Ready that has nothing to write.
  if (ready.hard_state || ready.snapshot || !ready.entries.empty()) {
    unpersisted_.push_back(unpersisted);
  }
  return ready;
}

void Node::persisted(std::uint64_t number) {
  CONCLAVE_CHECK(number <= last_number_, "a Ready is on disk before it was taken");
  Term voted_in = 0;
  const Index settled_before = settled();
  while (!unpersisted_.empty() && unpersisted_.front().number <= number) {
    const Unpersisted done = unpersisted_.front();
    unpersisted_.pop_front();
    if (done.snapshot_index != 0 && done.snapshot_index == installing_) {
      log_.applied_to(installing_);
      log_.persisted_to(installing_);
      applying_ = std::max(applying_, installing_);
      installing_ = 0;
    }
    if (done.last_index != 0) log_.persisted_to(done.last_index);
    log_.commit_persisted_to(done.commit);
    voted_in = std::max(voted_in, done.vote_term);
  }
  if (role_ == Role::candidate && voted_in == hard_state_.term) record_vote(options_.id, true);
  if (role_ != Role::leader) return commit_offered();
  Progress* own = progress_of(options_.id);
  const bool commits = own != nullptr && own->accepted(log_.persisted()) && try_commit();
  offer_persisted();
  if (commits || settled() > settled_before) broadcast_commit();
}

// Entries from `from` on that are on their way to the disk are about to be overwritten there. They
// must never count as persisted, not even if entries of the same index and term come back.
void Node::truncate_log(Index from) {
  CONCLAVE_CHECK(from > offer_, "an offered entry would be overwritten");
  log_.truncate(from);
  taken_ = std::min(taken_, from - 1);
  for (Unpersisted& unpersisted : unpersisted_) {
    unpersisted.last_index = std::min(unpersisted.last_index, from - 1);
  }
}

void Node::applied(Index index) {
  CONCLAVE_CHECK(index <= applying_, "applied what was not handed out");
  if (index <= log_.applied()) return;
  log_.applied_to(index);
  if (applied_config_ != config_) applied_config_ = config_;
  leave_joint_if_due();
}

void Node::compact(Index index) {
  log_.compact(index);
}

void Node::check_invariants() const {
  CONCLAVE_CHECK(log_.applied() <= applying_ && applying_ <= log_.committed(),
                 "applied <= handed out <= committed");
  CONCLAVE_CHECK(log_.persisted() <= log_.last_index() && taken_ <= log_.last_index(),
                 "the disk is ahead of the log");
  CONCLAVE_CHECK(role_ != Role::leader || leader_ == options_.id, "a leader that follows another");
  check_offer();
  for (const auto& [id, progress] : progress_) {
    CONCLAVE_CHECK(progress.match() < progress.next(), "a node's log is followed beyond its match");
  }
}

}  // namespace conclave::raft
