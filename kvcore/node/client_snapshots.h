#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <utility>

#include "conclave/node/core_queue.h"
#include "conclave/replica/output.h"

namespace conclave::server {

// The snapshots that clients save. While one is open, the store removes no history, so it is closed
// if its client stops reading for too long.
//
// Threads: the one that drives the replica.
class ClientSnapshots {
 public:
  using Opened = std::function<void(std::shared_ptr<SnapshotPieces>)>;
  struct Callbacks {
    // Runs `work` on a thread that may wait for the disk; false if the core has ended. Called on
    // any thread.
    std::function<bool(std::function<void()> work)> run_in_background;
    std::function<void(std::uint64_t number)> closed;
  };

  ClientSnapshots(CoreQueue& queue, Duration idle_timeout, Callbacks callbacks)
      : queue_(queue), idle_timeout_(idle_timeout), callbacks_(std::move(callbacks)) {}

  // A client waits for the snapshot that Replica::begin_snapshot() has numbered so.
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
