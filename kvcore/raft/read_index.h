#pragma once

#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include "conclave/raft/types.h"

namespace conclave::raft {

struct ReadRequest {
  NodeId from = 0;  // the node that asked: the leader itself or a follower
  std::string context;
  Index index = 0;  // what any node may have committed when the request came
};

// The linearizable reads that a leader has not answered yet (thesis, 6.4). Each read takes its
// index at its arrival. It is answered when a quorum has confirmed, in a round of heartbeats that
// began later, that the node still leads. Reads that arrive while a round is under way share the
// next one.
class ReadIndexQueue {
 public:
  void add(ReadRequest request) { waiting_.push_back(std::move(request)); }
  // Keeps a read until the leader has committed an entry of its own term; before that, no index is
  // safe (thesis, 6.4 step 1).
  void hold(ReadRequest request) { held_.push_back(std::move(request)); }
  std::vector<ReadRequest> take_held();

  bool round_wanted() const { return !waiting_.empty() && asked_.empty(); }
  bool any_pending() const { return !waiting_.empty() || !asked_.empty(); }
  // Begins a round, which covers all waiting reads and also those of earlier rounds without an
  // answer.
  std::uint64_t begin_round();
  std::uint64_t round() const { return round_; }

  // A quorum has confirmed all rounds up to `round`: returns the reads that this answers.
  std::vector<ReadRequest> confirmed(std::uint64_t round);
  // Drops all reads when the node stops leading. Whoever asked has to ask again.
  void clear();

 private:
  struct Asked {
    std::uint64_t round;
    ReadRequest request;
  };
  // Never decreases, so that an old acknowledgement cannot confirm a new round.
  std::uint64_t round_ = 0;
  std::deque<Asked> asked_;
  std::vector<ReadRequest> waiting_;
  std::vector<ReadRequest> held_;
};

}  // namespace conclave::raft
