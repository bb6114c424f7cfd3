#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <utility>

#include "conclave/node/core_queue.h"
#include "conclave/replica/output.h"

namespace conclave::server {

// Manages the snapshots that clients are downloading. An open snapshot keeps the store from
// removing history, so a snapshot is closed if its client stops reading for `idle_timeout`.
//
// Use this class only on the thread that drives the replica.
class ClientSnapshots {
 public:
  using Opened = std::function<void(std::shared_ptr<SnapshotPieces>)>;
  struct Callbacks {
    // Runs `work` on a thread that may block on the disk. Returns false if the node has stopped.
    // This callback may be called on any thread.
    std::function<bool(std::function<void()> work)> run_in_background;
    std::function<void(std::uint64_t number)> closed;
  };

  ClientSnapshots(CoreQueue& queue, Duration idle_timeout, Callbacks callbacks)
      : queue_(queue), idle_timeout_(idle_timeout), callbacks_(std::move(callbacks)) {}

  // Registers a client that waits for a snapshot. `number` comes from Replica::begin_snapshot().
  void expect(std::uint64_t number, Opened opened) { waiting_.emplace(number, std::move(opened)); }
  void open(replica::Output::Snapshot snapshot, std::shared_ptr<const mvcc::Storage> storage);
  void refuse_waiting();
  void close_idle(Instant now);

 private:
  class Pieces;

  void close(std::uint64_t number);

  CoreQueue& queue_;
  const Duration idle_timeout_;
  const Callbacks callbacks_;
  std::map<std::uint64_t, Opened> waiting_;
  std::map<std::uint64_t, std::weak_ptr<Pieces>> open_;
};

}  // namespace conclave::server
