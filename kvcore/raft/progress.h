#pragma once

#include <cstdint>
#include <deque>

#include "conclave/raft/types.h"

namespace conclave::raft {

enum class ProgressState : std::uint8_t {
  probe,      // the leader does not know where the follower's log matches: one append at a time
  replicate,  // the leader knows it: appends are pipelined, up to the window
  snapshot,   // the follower needs a snapshot: no appends until it has one
};

// The appends with entries that are on their way to one follower, oldest first.
class InflightWindow {
 public:
  // max_bytes 0: no bound on bytes.
  InflightWindow(std::size_t max_messages, std::uint64_t max_bytes)
      : max_messages_(max_messages), max_bytes_(max_bytes) {}

  // Must not be called while full().
  void add(Index last_index, std::uint64_t bytes);
  // Forgets the appends whose last entry is at or below `index`.
  void free_up_to(Index index);
  void clear();
  bool full() const {
    return sent_.size() >= max_messages_ || (max_bytes_ != 0 && bytes_ >= max_bytes_);
  }
  std::size_t size() const { return sent_.size(); }

 private:
  struct Sent {
    Index last_index;
    std::uint64_t bytes;
  };
  std::size_t max_messages_;
  std::uint64_t max_bytes_;
  std::uint64_t bytes_ = 0;
  std::deque<Sent> sent_;
};

// A leader's view of one node's log, which determines what to send next. Every change keeps match <
// next.
class Progress {
 public:
  Progress(Index next, InflightWindow window) : next_(next), window_(std::move(window)) {}

  ProgressState state() const { return state_; }
  // The highest index up to which the node's durable log is known to match the leader's.
  Index match() const { return match_; }
  Index next() const { return next_; }  // the first index of the next append
  Index pending_snapshot() const { return pending_snapshot_; }
  const InflightWindow& window() const { return window_; }

  // Whether nothing may be sent for now.
  bool paused() const { return state_ == ProgressState::snapshot || append_paused_; }
  // Whether an append may carry entries. While the window is full only an empty one may be sent, to
  // find out whether appends were lost.
  bool may_carry_entries() const { return state_ != ProgressState::replicate || !window_.full(); }
  // Whether an append would tell the node a commit index that it has not been sent yet.
  bool can_bump_commit(Index commit) const {
    return commit > sent_commit_ && sent_commit_ + 1 < next_;
  }

  void become_probe();
  void become_replicate();
  void become_snapshot(Index snapshot_index);

  void sent_append(std::size_t entries, std::uint64_t bytes);
  void sent_commit(Index commit) { sent_commit_ = commit; }
  // Records that the node accepted an append up to `index`. Returns whether match() advanced.
  bool accepted(Index index);
  // The node refused an append after `asked`; at or below `hint` the logs may match. Returns false
  // for an outdated refusal, which is to be ignored.
  bool rejected(Index asked, Index hint);
  void free_window(Index index) { window_.free_up_to(index); }
  // The node has answered, so appends may be sent again.
  void resume() { append_paused_ = false; }
  void pause() { append_paused_ = true; }
  void drop_pending_snapshot() { pending_snapshot_ = 0; }

  bool recently_active = false;  // since the last quorum check
  bool active_before = false;    // between that check and the one before
  // The last ReadIndex round that the node confirmed in this term.
  std::uint64_t read_round_acked = 0;
  // Whether an answer to a heartbeat has caused a probe in this heartbeat interval.
  bool probe_repeated = false;
  bool voteless = false;      // whether the node last said that it is voteless
  bool wants_offers = false;  // likewise; see Message::wants_offers
  Index sent_offer = 0;       // how far the last append lets the node commit by itself

 private:
  void reset_state(ProgressState state);

  Index match_ = 0;
  Index next_;
  Index sent_commit_ = 0;
  Index pending_snapshot_ = 0;
  ProgressState state_ = ProgressState::probe;
  bool append_paused_ = false;
  InflightWindow window_;
};

}  // namespace conclave::raft
