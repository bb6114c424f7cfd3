#pragma once

#include <cstdint>
#include <list>
#include <memory>
#include <optional>

#include "conclave/mvcc/store.h"
#include "conclave/replica/core.h"
#include "conclave/replica/locks/queue_writes.h"
#include "conclave/replica/storage/checkpoints.h"

namespace conclave::replica {

// Handles the snapshots that this member sends, to a member that is too far behind or to a client,
// and the one that it receives.
class SnapshotExchange {
 public:
  SnapshotExchange(Core& core, Checkpoints& checkpoints, const QueueWrites& queue_writes)
      : core_(core), checkpoints_(checkpoints), queue_writes_(queue_writes) {}

  // Captures everything except the records, which the driver reads once the store has committed
  // them. Until the last record is sent, compaction removes nothing. Otherwise the snapshot could
  // have a key's first version but not its deletion, which would bring the key back.
  //
  // `to` is the receiving member and `term` the leader's term. Both are 0 for a client's snapshot.
  std::uint64_t begin(raft::NodeId to, raft::Term term);
  // Puts the snapshots that the store is ready for into the output.
  void hand_out();
  void ended(std::uint64_t number, bool sent);
  // The lowest index of the outgoing snapshots. Their receivers need the log entries after it.
  raft::Index kept_from() const;

  // See Replica::snapshot_arrived().
  void arrived(const raft::Message& message, std::unique_ptr<StateMachine> state);
  void discard_unwanted();
  // Starts replacing the store and the log with the received snapshot, as `ready` demands.
  void install(const raft::Ready& ready);
  // Whether the write of this Ready to the log completes the installation.
  bool completes_installation(std::uint64_t ready_number) const {
    return installing_ && ready_number >= *installing_;
  }
  // Replaces the state by that of the snapshot.
  void finish_installation();

 private:
  struct Sending {
    std::uint64_t number = 0;
    raft::NodeId to = 0;
    raft::Index index = 0;
    std::uint64_t batch = 0;  // the store must commit this batch before the records are read
    std::optional<SnapshotState> state;
    mvcc::Hold hold;
  };

  Core& core_;
  Checkpoints& checkpoints_;
  const QueueWrites& queue_writes_;
  std::uint64_t next_number_ = 1;
  std::list<Sending> sending_;
  std::unique_ptr<StateMachine> arrived_;
  std::optional<std::uint64_t> installing_;  // the number of the Ready that installs it
};

}  // namespace conclave::replica
