// The leader's side: paper, section 5.3 and 5.4.2; pipelining: thesis, 10.2; reads: thesis, 6.4.
#include <algorithm>
#include <utility>

#include "conclave/base/check.h"
#include "conclave/raft/node.h"

namespace conclave::raft {
namespace {

void note_response(Progress& progress, const Message& response) {
  progress.recently_active = true;
  progress.voteless = response.voteless;
  progress.wants_offers = response.wants_offers;
}

}  // namespace

void Node::tick_leader() {
  ++election_elapsed_;
  ++heartbeat_elapsed_;
  if (election_elapsed_ >= options_.election_ticks) {
    election_elapsed_ = 0;
    if (options_.check_quorum) check_quorum_active();
    if (role_ != Role::leader) return;
    transferee_ = 0;
  }
  if (heartbeat_elapsed_ < options_.heartbeat_ticks) return;
  heartbeat_elapsed_ = 0;
  for (auto& [id, progress] : progress_) progress.probe_repeated = false;
  if (reads_.any_pending()) {
    // The last round's messages may be lost, so ask again.
    begin_read_round();
  } else {
    broadcast_heartbeat();
  }
}

void Node::check_quorum_active() {
  Votes active;
  for (auto& [id, progress] : progress_) {
    active.emplace(id, id == options_.id || (progress.recently_active && counts(progress)));
    progress.active_before = progress.recently_active;
    progress.recently_active = id == options_.id;
  }
  if (quorum_vote(config_, active) != VoteResult::won) become_follower(hard_state_.term, 0);
}

// Whether voteless members count in majorities. Normally they do not: a damaged member has
// forgotten its votes and acknowledgements, and may be the only member that two majorities share. A
// group of two is the exception: it has no majority without the damaged member, and the healthy one
// has every committed entry. That fails if a third voter may have joined, since the damaged member
// may have committed entries with it. A leader skips this check, because it had all committed
// entries when it was elected.
bool Node::counts_voteless() const {
  const bool is_pair = config_.voters.size() == 2 && !config_.joint();
  return is_pair && (role_ == Role::leader || !may_have_grown());
}

Result<LogPosition, Refusal> Node::propose(std::vector<std::string> payloads) {
  CONCLAVE_CHECK(!payloads.empty(), "a proposal of nothing");
  if (role_ != Role::leader) return Refusal::not_leader;
  if (!progress_.contains(options_.id)) return Refusal::not_a_member;
  if (transferee_ != 0) return Refusal::transferring;
  std::uint64_t bytes = 0;
  std::vector<Entry> entries(payloads.size());
  for (std::size_t i = 0; i < payloads.size(); ++i) {
    bytes += payloads[i].size();
    entries[i].payload = std::move(payloads[i]);
  }
  // One proposal always passes when nothing else is uncommitted, whatever its size.
  if (options_.max_uncommitted_bytes != 0 && bytes > 0 && uncommitted_bytes_ > 0 &&
      uncommitted_bytes_ + bytes > options_.max_uncommitted_bytes) {
    return Refusal::too_many_uncommitted;
  }
  const LogPosition position = append_own(std::move(entries));
  broadcast_append();
  return position;
}

LogPosition Node::append_own(std::vector<Entry> entries) {
  const LogPosition first{hard_state_.term, log_.last_index() + 1};
  for (Entry& entry : entries) {
    entry.term = hard_state_.term;
    entry.index = log_.last_index() + 1;
    uncommitted_bytes_ += entry.payload.size();
    log_.append(std::move(entry));
  }
  return first;
}

void Node::step_leader(Message message) {
  Progress* progress = progress_of(message.from);
  if (progress == nullptr) return;
  switch (message.kind) {
    case MessageKind::append_response:
      note_response(*progress, message);
      handle_append_response(message);
      return;
    case MessageKind::heartbeat_response:
      note_response(*progress, message);
      handle_heartbeat_response(message);
      return;
    case MessageKind::read_index:
      handle_read_index(std::move(message));
      return;
    default:
      return;
  }
}

void Node::handle_append_response(const Message& message) {
  Progress& progress = progress_.at(message.from);
  if (message.rejected) {
    handle_append_rejection(progress, message);
    return;
  }
  // Ignore an index beyond our log: it is not an answer to anything that we sent.
  if (message.log_index > log_.last_index()) return;
  const bool was_probing =
      progress.state() == ProgressState::probe && progress.match() == message.log_index;
  if (!progress.accepted(message.log_index) && !was_probing) return;
  switch (progress.state()) {
    case ProgressState::probe:
      progress.become_replicate();
      break;
    case ProgressState::replicate:
      progress.free_window(message.log_index);
      break;
    case ProgressState::snapshot:
      // Resume appends once the follower has everything that we compacted, from whichever snapshot.
      if (progress.match() + 1 >= log_.first_index()) progress.become_replicate();
      break;
  }
  progress.resume();
  if (try_commit()) {
    broadcast_commit();
  } else if (progress.sent_offer < settled() && progress.can_bump_commit(settled())) {
    send_append(message.from);
  }
  while (send_append(message.from, /*even_if_empty=*/false)) {
  }
  if (message.from == transferee_ && progress.match() == log_.last_index()) {
    send({.kind = MessageKind::timeout_now, .to = message.from});
  }
}

void Node::handle_append_rejection(Progress& progress, const Message& message) {
  Index hint = message.reject_hint;
  if (message.log_term > 0) hint = log_.last_not_above(hint, message.log_term).index;
  if (!progress.rejected(message.log_index, hint)) return;
  if (progress.state() == ProgressState::replicate) progress.become_probe();
  send_append(message.from);
}

void Node::handle_heartbeat_response(const Message& message) {
  Progress& progress = progress_.at(message.from);
  const bool is_probing = progress.state() == ProgressState::probe;
  // Reads send heartbeats too, so thousands of answers can arrive together after a stall. Sending a
  // probe for each would keep the leader busy for so long that the others elect a new one.
  if (!is_probing || !std::exchange(progress.probe_repeated, true)) {
    progress.resume();
    // Earlier appends may all be lost. The response to another one, even if empty, reveals that.
    if (progress.match() < log_.last_index() || is_probing) send_append(message.from);
  }
  if (message.round > progress.read_round_acked && message.round <= reads_.round()) {
    progress.read_round_acked = message.round;
    confirm_reads();
  }
}

bool Node::committed_in_own_term() const {
  return log_.term_at(log_.committed()) == hard_state_.term;
}

// Only entries of the leader's own term are committed by counting (paper, 5.4.2).
bool Node::try_commit() {
  const Index index = quorum_index(config_, [this](NodeId id) -> Index {
    const auto found = progress_.find(id);
    return found == progress_.end() || !counts(found->second) ? 0 : found->second.match();
  });
  if (index <= log_.committed() || index > log_.last_index()) return false;
  if (log_.term_at(index) != hard_state_.term) return false;
  uncommitted_bytes_ -= log_.payload_bytes(log_.committed() + 1, index);
  log_.commit_to(index);
  for (ReadRequest& request : reads_.take_held()) queue_read(std::move(request));
  return true;
}

bool Node::send_append(NodeId to, bool even_if_empty) {
  if (to == options_.id) return false;
  Progress& progress = progress_.at(to);
  if (progress.paused()) return false;
  const Index previous = progress.next() - 1;
  const std::optional<Term> previous_term = log_.term_at(previous);
  if (!previous_term) return send_snapshot(to);
  Message message{.kind = MessageKind::append,
                  .to = to,
                  .log_index = previous,
                  .log_term = *previous_term,
                  .commit = settled(),
                  .offer = takes_offers(to) ? offer_ : 0};
  if (progress.may_carry_entries()) {
    message.entries = log_.slice(progress.next(), log_.last_index(), options_.max_bytes_per_append);
  }
  if (message.entries.empty() && !even_if_empty) return false;
  std::uint64_t bytes = 0;
  for (const Entry& entry : message.entries) bytes += entry.payload.size();
  progress.sent_append(message.entries.size(), bytes);
  progress.sent_commit(settled());
  progress.sent_offer = std::min(message.offer, previous + message.entries.size());
  send(std::move(message));
  return true;
}

bool Node::send_snapshot(NodeId to) {
  Progress& progress = progress_.at(to);
  // The node may not be running, and a snapshot is expensive. Send none until it answers a
  // heartbeat.
  if (!progress.recently_active) return false;
  const Index index = log_.applied();
  const std::optional<Term> term = log_.term_at(index);
  CONCLAVE_CHECK(index != 0 && term, "the log was cut, but there is no state to send instead");
  progress.become_snapshot(index);
  send({.kind = MessageKind::snapshot,
        .to = to,
        .snapshot = SnapshotMetadata{index, *term, applied_config_}});
  return true;
}

void Node::broadcast_append() {
  for (const auto& [id, progress] : progress_) send_append(id);
}

// A follower that has the offer needs no notice.
void Node::broadcast_commit() {
  for (const auto& [id, progress] : progress_) {
    send_append(id, /*even_if_empty=*/progress.sent_offer < settled());
  }
}

void Node::broadcast_heartbeat() {
  for (auto& [id, progress] : progress_) {
    if (id == options_.id) continue;
    // Never name a commit index beyond the node's match: it may have other entries there.
    const Index commit = std::min(progress.match(), settled());
    progress.sent_commit(commit);
    send({.kind = MessageKind::heartbeat, .to = id, .commit = commit, .round = reads_.round()});
  }
}

Result<void, Refusal> Node::read_index(std::string context) {
  if (role_ == Role::leader) {
    queue_read({options_.id, std::move(context), 0});
    return {};
  }
  if (leader_ == 0) return Refusal::no_leader;
  send({.kind = MessageKind::read_index, .to = leader_, .context = std::move(context)});
  return {};
}

// The question shows that the follower was still in this term after its read began. If the two are
// a quorum, a round of heartbeats could prove no more.
void Node::handle_read_index(Message message) {
  ReadRequest request{message.from, std::move(message.context), maybe_committed()};
  if (message.wants_offers && is_quorum_with(message.from)) return answer_read(std::move(request));
  queue_read(std::move(request));
}

void Node::queue_read(ReadRequest request) {
  if (!committed_in_own_term()) {
    reads_.hold(std::move(request));
    return;
  }
  request.index = maybe_committed();
  reads_.add(std::move(request));
  if (reads_.round_wanted()) begin_read_round();
}

void Node::begin_read_round() {
  const std::uint64_t round = reads_.begin_round();
  if (Progress* own = progress_of(options_.id); own != nullptr) own->read_round_acked = round;
  broadcast_heartbeat();
  confirm_reads();
}

void Node::confirm_reads() {
  const std::uint64_t round = quorum_index(config_, [this](NodeId id) -> std::uint64_t {
    const auto found = progress_.find(id);
    return found == progress_.end() || !counts(found->second) ? 0 : found->second.read_round_acked;
  });
  for (ReadRequest& request : reads_.confirmed(round)) answer_read(std::move(request));
  if (reads_.round_wanted()) begin_read_round();
}

void Node::answer_read(ReadRequest request) {
  if (request.from == options_.id) {
    read_states_.push_back({std::move(request.context), request.index});
  } else {
    send({.kind = MessageKind::read_index_response,
          .to = request.from,
          .log_index = request.index,
          .context = std::move(request.context)});
  }
}

Result<void, Refusal> Node::transfer_leadership(NodeId successor) {
  if (role_ != Role::leader) return Refusal::not_leader;
  if (!config_.is_voter(successor) || !progress_.contains(successor)) return Refusal::not_a_member;
  if (progress_.at(successor).voteless) return Refusal::not_a_member;
  if (successor == options_.id || successor == transferee_) return {};
  // The transfer has to succeed within an election timeout from here, or it is given up.
  election_elapsed_ = 0;
  transferee_ = successor;
  if (progress_.at(successor).match() == log_.last_index()) {
    send({.kind = MessageKind::timeout_now, .to = successor});
  } else {
    send_append(successor);
  }
  return {};
}

void Node::abdicate(NodeId successor) {
  CONCLAVE_CHECK(role_ == Role::leader, "only a leader abdicates");
  send({.kind = MessageKind::timeout_now, .to = successor});
  become_follower(hard_state_.term, 0);
  rest_ticks_ = 4 * options_.election_ticks;
}

void Node::forget_leader() {
  if (role_ != Role::leader) leader_ = 0;
}

void Node::report_unreachable(NodeId peer) {
  Progress* progress = progress_of(peer);
  if (role_ != Role::leader || progress == nullptr) return;
  if (progress->state() == ProgressState::replicate) progress->become_probe();
}

void Node::report_snapshot(NodeId peer, bool success) {
  Progress* progress = progress_of(peer);
  if (role_ != Role::leader || progress == nullptr) return;
  if (progress->state() != ProgressState::snapshot) return;
  if (!success) progress->drop_pending_snapshot();
  progress->become_probe();
  // The node would refuse an append now. So wait until it answers the snapshot or the next
  // heartbeat.
  progress->pause();
}

std::map<NodeId, ProgressView> Node::progress() const {
  std::map<NodeId, ProgressView> views;
  if (role_ != Role::leader) return views;
  for (const auto& [id, progress] : progress_) {
    views[id] = {.state = progress.state(),
                 .match = progress.match(),
                 .next = progress.next(),
                 .learner = config_.is_learner(id),
                 .paused = progress.paused(),
                 .recently_active = progress.recently_active,
                 .reachable = progress.recently_active || progress.active_before,
                 .voteless = progress.voteless,
                 .pending_snapshot = progress.pending_snapshot(),
                 .inflight = progress.window().size()};
  }
  return views;
}

}  // namespace conclave::raft
