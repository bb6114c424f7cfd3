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

// Tracks the Raft log's entries that are committed but not yet applied. Each Replica::process()
// applies only one slice of work (Options::apply_slice), so that heartbeats and reads continue even
// if the entries are many or large.
class Backlog {
 public:
  explicit Backlog(Core& core) : core_(core) {}

  // Call this when Raft has committed the entries up to `index`.
  void committed(raft::Index index) { last_ = index; }
  // Returns true if an entry is ready to be applied, in this slice or the next.
  bool has_more() const;

  // Records the cluster's commit index if `message` is a heartbeat from the Raft leader.
  void note_leader_commit(const raft::Message& message) {
    if (message.kind == raft::MessageKind::heartbeat && message.term >= core_.raft.term()) {
      leader_commit_ = message.log_index;
    }
  }
  // Returns the next entry's index if the cluster has committed that entry, but this member must
  // wait for its log, its store or the leader before applying it. Otherwise returns 0.
  raft::Index blocked_entry() const;

  void begin_slice() { slice_ = core_.options.apply_slice; }
  bool can_continue() const { return !slice_.spent() && has_more(); }
  // Returns the work budget that remains in the current slice.
  mvcc::WalkBudget& slice() { return slice_; }

  // Works on the next entry, and returns it once it is ready for StateMachine::apply(). Returns
  // null if the slice ends first, and Errc::corrupt if it is unreadable. Requires can_continue().
  Result<const raft::Entry*> prepare_next();
  // Returns the prepared entry's request. Valid only for a normal entry that has a payload.
  const Proposal& proposal() const { return *parsed_->proposal; }
  // Returns a handle that keeps proposal() alive after work on the next entry has begun.
  std::shared_ptr<const void> keep_proposal() const { return parsed_; }

 private:
  // A transaction consists of a dozen small messages. The inline block saves their allocations.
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
