#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "conclave/base/clock.h"

namespace conclave::sim {

struct RunOptions {
  int nodes = 0;  // 0: by the seed
  Duration length = std::chrono::seconds(60);
  std::string* trace = nullptr;  // gets a line for each event, as it happens
  // Only violations with this text count, so that one checker can be tested despite the others.
  std::string only_violation{};
};

// Counts that show whether a run did anything worth checking.
struct Counts {
  std::uint64_t entries = 0;
  std::uint64_t answered = 0;  // calls of clients
  std::uint64_t unanswered = 0;
  std::uint64_t watch_events = 0;
  std::uint64_t leases = 0;
  std::uint64_t leases_expired = 0;
  std::uint64_t starts = 0;        // of processes
  std::uint64_t turns = 0;         // of locks and of the election
  std::uint64_t called_turns = 0;  // of the lock service
  std::uint64_t guarded_writes = 0;
  std::uint64_t permits = 0;          // of the semaphore
  std::uint64_t directory_views = 0;  // of the registry
  std::uint64_t shards = 0;           // that a member began to work on
  std::uint64_t leader_changes = 0;   // of the election
  std::uint64_t observed = 0;
  std::uint64_t allowed = 0;  // calls of the guest
  std::uint64_t refused = 0;
  std::uint64_t drains = 0;
  std::uint64_t calm_drains = 0;  // while nothing else was wrong
  std::uint64_t undecided = 0;    // histories for which the search for an order gave up
  std::uint64_t terms = 0;

  Counts& operator+=(const Counts& other);
};

struct RunResult {
  std::uint64_t digest = 0;
  std::vector<std::string> violations;
  Counts counts;
};

// Runs one seed. For most of the time there are clients and faults. Then all faults are healed, and
// within ten election timeouts writes must be accepted and a candidate be elected. Then the clients
// stop, and all members must be equal.
RunResult run_seed(std::uint64_t seed, const RunOptions& options);

}  // namespace conclave::sim
