// How followers and candidates handle messages: appends, heartbeats, snapshots, votes.
#include <algorithm>
#include <utility>

#include "conclave/base/check.h"
#include "conclave/raft/node.h"

namespace conclave::raft {
namespace {

// Whether the entries are consecutive and their terms ascend. Every correct leader's append is like
// that; the check keeps a garbled message from corrupting the log.
bool well_formed(const Message& message) {
  Index index = message.log_index;
  Term term = message.log_term;
  for (const Entry& entry : message.entries) {
    if (entry.index != ++index || entry.term < term || entry.term > message.term) return false;
    term = entry.term;
  }
  return true;
}

}  // namespace

void Node::step_follower(Message message) {
  switch (message.kind) {
    case MessageKind::append:
    case MessageKind::heartbeat:
    case MessageKind::snapshot:
      // The term has a leader, so a candidate of this term gives up.
      if (role_ != Role::follower) become_follower(hard_state_.term, message.from);
      election_elapsed_ = 0;
      leader_ = message.from;
      if (message.kind == MessageKind::append) {
        handle_append(std::move(message));
      } else if (message.kind == MessageKind::heartbeat) {
        handle_heartbeat(message);
      } else if (message.snapshot) {
        handle_snapshot(message);
      }
      return;
    case MessageKind::vote_response:
      if (message.voteless && !counts_voteless()) return;
      if (message.rejected) learn_commit(message);
      if (role_ == Role::candidate) record_vote(message.from, !message.rejected);
      return;
    case MessageKind::pre_vote_response:
      if (message.voteless && !counts_voteless()) return;
      if (message.rejected) learn_commit(message);
      if (role_ != Role::pre_candidate) return;
      if (message.rejected || message.term == hard_state_.term + 1) {
        record_vote(message.from, !message.rejected);
      }
      return;
    case MessageKind::timeout_now:
      if (role_ == Role::follower && can_campaign()) start_campaign(Campaign::transfer);
      return;
    case MessageKind::read_index_response:
      read_states_.push_back({std::move(message.context), message.log_index});
      return;
    default:
      return;
  }
}

void Node::handle_append(Message message) {
  if (!well_formed(message)) return;
  Message response{.kind = MessageKind::append_response, .to = message.from, .voteless = voteless_};
  if (message.log_index < log_.committed()) {
    response.log_index = log_.committed();
    send(std::move(response));
    return;
  }
  if (log_.matches({.term = message.log_term, .index = message.log_index})) {
    const Index last_new = message.log_index + message.entries.size();
    const Index commit = std::min(message.commit, last_new);
    const bool is_empty = message.entries.empty();
    const bool raises_commit = commit > log_.committed();
    append_from_leader(std::move(message.entries));
    log_.commit_to(commit);
    const bool raises_offer = accept_offer(message.offer, last_new);
    const bool is_commit_notice = is_empty && (raises_commit || raises_offer);
    if (is_commit_notice && !options_.answers_commit_notices) return;
    response.log_index = last_new;
  } else {
    // Hint at our last entry whose term is not above the leader's term at message.log_index. None
    // of our entries between the two can match, so the leader skips them all (paper, end of 5.3).
    const LogPosition hint =
        log_.last_not_above(std::min(message.log_index, log_.last_index()), message.log_term);
    response.log_index = message.log_index;
    response.rejected = true;
    response.reject_hint = hint.index;
    response.log_term = hint.term;
  }
  send(std::move(response));
}

void Node::append_from_leader(std::vector<Entry> entries) {
  for (Entry& entry : entries) {
    // Truncate only at a conflict: a delayed append must not cut off the entries that came after
    // it.
    if (log_.matches({.term = entry.term, .index = entry.index})) continue;
    if (entry.index <= log_.last_index()) truncate_log(entry.index);
    log_.append(std::move(entry));
  }
}

void Node::handle_heartbeat(const Message& message) {
  // The leader names a commit index that this node has acknowledged. A voteless node, whose disk
  // was damaged, may have lost those entries, and the leader may not know that yet.
  if (!voteless_) log_.commit_to(message.commit);
  send({.kind = MessageKind::heartbeat_response,
        .to = message.from,
        .voteless = voteless_,
        .round = message.round});
}

void Node::handle_snapshot(const Message& message) {
  Message response{.kind = MessageKind::append_response, .to = message.from, .voteless = voteless_};
  response.log_index = restore(*message.snapshot) ? log_.last_index() : log_.committed();
  send(std::move(response));
}

// Returns whether the snapshot replaces the log. It does not if the log already has its last entry,
// or if its configuration does not name this node.
bool Node::restore(const SnapshotMetadata& snapshot) {
  if (snapshot.index <= log_.committed()) return false;
  if (!snapshot.config.contains(options_.id)) return false;
  if (log_.matches({.term = snapshot.term, .index = snapshot.index})) {
    log_.commit_to(snapshot.index);
    return false;
  }
  log_.restore({.term = snapshot.term, .index = snapshot.index});
  for (Unpersisted& unpersisted : unpersisted_) unpersisted.last_index = 0;
  taken_ = snapshot.index;
  snapshot_to_install_ = snapshot;
  config_ = snapshot.config;
  config_index_ = snapshot.index;
  applied_config_ = config_;
  rebuild_progress();
  return true;
}

}  // namespace conclave::raft
