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

  // Takes everything but the records now. The driver reads those once the store has all of them.
  // Until the last one is sent, the store removes nothing that a compaction leaves over: a reader
  // that met a key's first version but not its deletion would bring the key back.
  //
  // `to`: a member that the leader of `term` sends it to; 0 and 0 for a client's.
  std::uint64_t begin(raft::NodeId to, raft::Term term);
  // Puts the snapshots that the store is ready for into the output.
  void hand_out();
  void ended(std::uint64_t number, bool sent);
  // The lowest index of the outgoing snapshots. Their receivers need the log entries after it.
  raft::Index kept_from() const;

  // See Replica::snapshot_arrived().
  void arrived(const raft::Message& message, std::unique_ptr<StateMachine> state);
  void discard_unwanted();
  // Puts the received snapshot in the place of store and log, as raft asks.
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
    std::uint64_t batch = 0;  // the store must have committed this one before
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
