#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "conclave/auth/caller.h"
#include "conclave/mvcc/storage.h"
#include "conclave/raft/log.h"
#include "conclave/replica/answer.h"
#include "conclave/replica/peer_message.h"
#include "conclave/replica/snapshots/snapshot.h"
#include "conclave/watch/streams.h"

namespace conclave::replica {

// The work that a replica gives its driver.
struct Output {
  // The driver appends these in order, syncs once, and calls Replica::log_persisted(ready_number).
  struct LogWrite {
    std::uint64_t ready_number = 0;
    std::vector<raft::Entry> entries;
    std::optional<raft::HardState> hard_state;
    bool must_sync = false;
    // If set, the received snapshot replaces store and log. The driver finishes the old store's
    // commits, swaps in the new store durably, restarts the log after this position, and then
    // appends `entries`.
    std::optional<raft::LogPosition> install;
  };
  std::vector<LogWrite> log_writes;

  // The driver commits it as one transaction, then calls Replica::batch_committed().
  std::shared_ptr<const mvcc::Batch> batch;

  // The driver defragments the store after all earlier batches, then calls Replica::defragmented().
  bool defragment = false;

  // The driver sends each message separately. The replica tolerates loss and duplicates.
  struct PeerMessage {
    raft::NodeId to = 0;
    PeerContent content;
  };
  std::vector<PeerMessage> to_peers;

  // The driver reads the snapshot from the store, sends it, and calls
  // Replica::snapshot_ended(number). The store has already committed everything that it needs.
  struct Snapshot {
    std::uint64_t number = 0;
    raft::NodeId to = 0;  // 0: to the caller of Replica::begin_snapshot()
    SnapshotState state;
  };
  std::vector<Snapshot> snapshots;
  // The snapshot that has arrived is not installed; the driver deletes it.
  bool discard_arrived = false;

  // The driver runs the job on a separate thread, since password hashing is slow by design, and
  // then calls Replica::password_done(number).
  struct PasswordJob {
    std::uint64_t number = 0;
    std::string password;
    std::string hash;     // to be compared with; empty: the password is to be hashed
    auth::Caller caller;  // who gets a token if the password fits
    Instant deadline;     // nobody waits any more after that
  };
  std::vector<PasswordJob> password_jobs;

  std::vector<Answer> answers;
  std::vector<watch::Delivery> deliveries;

  // The driver may release the log up to this index: the store has these entries durably.
  std::optional<raft::Index> release_log;

  bool empty() const {
    return log_writes.empty() && batch == nullptr && !defragment && answers.empty() &&
           deliveries.empty() && password_jobs.empty() && to_peers.empty() && snapshots.empty() &&
           !discard_arrived && !release_log;
  }
};

}  // namespace conclave::replica
