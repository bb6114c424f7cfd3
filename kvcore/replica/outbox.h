#pragma once

#include <cstdint>
#include <deque>
#include <vector>

#include "conclave/replica/core.h"
#include "conclave/replica/snapshots/snapshot_exchange.h"
#include "conclave/replica/storage/histories.h"

namespace conclave::replica {

// Sends raft's messages to the other members. Votes and acknowledgements tell others what this
// member's log holds, so they wait until the log is synced.
class Outbox {
 public:
  Outbox(Core& core, SnapshotExchange& snapshots, const Histories& histories)
      : core_(core), snapshots_(snapshots), histories_(histories) {}

  void send(std::vector<raft::Message> messages);

  // Announces that the Ready of this number is to be synced to the log.
  void expect_sync(std::uint64_t ready_number) { unsynced_.push_back(ready_number); }
  // Sends the messages once everything announced up to this Ready is synced.
  void send_when_synced(std::uint64_t ready_number, std::vector<raft::Message> messages);
  void synced(std::uint64_t ready_number);

  // The oldest Ready that is not synced; 0: there is none.
  std::uint64_t oldest_unsynced() const { return unsynced_.empty() ? 0 : unsynced_.front(); }

 private:
  struct Held {
    std::uint64_t ready_number;
    std::vector<raft::Message> messages;
  };
  void send_held();

  Core& core_;
  SnapshotExchange& snapshots_;
  const Histories& histories_;
  std::deque<Held> held_;
  std::deque<std::uint64_t> unsynced_;
};

}  // namespace conclave::replica
