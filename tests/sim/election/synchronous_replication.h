#pragma once

#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include "tests/sim/election/replica.h"

namespace conclave::sim {

// Replicas that acknowledge a write once `copies` of them have it. Each write is a number of its
// own, so histories that diverge can be told apart although their positions are the same.
class SynchronousReplication {
 public:
  SynchronousReplication(Simulation& simulation, std::deque<Replica>& replicas, std::int64_t copies)
      : simulation_(simulation), replicas_(replicas), copies_(copies) {}

  // Every promoted service takes a write, also one whose term is over, and the others replicate.
  void advance();
  // From now on, that replica must have every write that is acknowledged.
  void on_lead(const Replica& replica);
  // Fails unless the store knows whom each replica replicates.
  void check_upstreams(const election::Snapshot& snapshot) const;
  // Whether every replica has replicated lately, so that one of them may lose its data.
  bool is_whole() const;
  std::size_t acknowledged_writes() const { return acknowledged_.size(); }

 private:
  void acknowledge(const Replica& leader);
  void check_leader() const;

  Simulation& simulation_;
  std::deque<Replica>& replicas_;
  std::int64_t copies_;
  std::uint32_t last_write_ = 0;
  WriteLog acknowledged_;
  const Replica* leader_ = nullptr;  // the last one that was told to lead
};

}  // namespace conclave::sim
