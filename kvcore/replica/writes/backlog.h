#pragma once

#include <array>
#include <cstddef>
#include <memory>
#include <optional>

#include <google/protobuf/arena.h>

#include "conclave/base/result.h"
#include "conclave/mvcc/walks/walk.h"
#include "conclave/replica/core.h"

namespace conclave::replica {

// The committed entries that are not applied yet. They are applied in slices of
// Options::apply_slice, one slice in each Replica::process(), so that heartbeats and reads go on
// however many entries there are and however much one of them does. The entries themselves stay in
// raft's log.
class Backlog {
 public:
  explicit Backlog(Core& core) : core_(core) {}

  // Raft has handed out the entries up to `index`.
  void committed(raft::Index index) { last_ = index; }
  // Whether an entry waits that can be worked on, in this slice or the next.
  bool has_more() const;

  // Takes note of how far the cluster is, if this is a heartbeat of the leader.
  void note_leader_commit(const raft::Message& message) {
    if (message.kind == raft::MessageKind::heartbeat && message.term >= core_.raft.term()) {
      leader_commit_ = message.log_index;
    }
  }
  // The next entry, if the cluster has committed it and this member cannot work on it yet, because
  // it waits for its log, its store or the leader. Otherwise 0.
  raft::Index blocked_entry() const;

  void begin_slice() { slice_ = core_.options.apply_slice; }
  bool can_continue() const { return !slice_.spent() && has_more(); }
  // What is left of the slice.
  mvcc::WalkBudget& slice() { return slice_; }

  // Works on the next entry. Returns it once only StateMachine::apply() is left to do, and null if
  // the slice ends before. can_continue() must be true. Errc::corrupt: the entry cannot be read.
  Result<const raft::Entry*> prepare_next();
  // The request in that entry, if it is a normal one with a payload.
  const Proposal& proposal() const { return *parsed_->proposal; }
  // Keeps proposal() alive for whoever needs it after the next entry has begun.
  std::shared_ptr<const void> keep_proposal() const { return parsed_; }

 private:
  // A transaction consists of a dozen small messages; in the block they need no allocation.
  struct Parsed {
    alignas(std::max_align_t) std::array<char, 2048> block;
    std::optional<google::protobuf::Arena> arena;
    Proposal* proposal = nullptr;
  };
  bool parse(const raft::Entry& entry);

  Core& core_;
  raft::Index last_ = 0;
  raft::Index leader_commit_ = 0;
  mvcc::WalkBudget slice_;
  std::shared_ptr<Parsed> parsed_;
};

}  // namespace conclave::replica
