#pragma once

#include <functional>

#include "tests/sim/cluster/cluster.h"

namespace conclave::sim {

// A schedule of everyday faults that chance hardly brings together. A hand-over reaches only one
// voter, that voter loses its disk, and the old leader goes on and lets it recover. Then the leader
// is replaced while the candidate of the hand-over is still campaigning. If the voter got its vote
// back too early, it votes a second time in the candidate's term.
//
// Needs five members or more. Lifetime: until the world has ended.
class ForgottenVote {
 public:
  ForgottenVote(Cluster& cluster, ClientNetwork& network) : cluster_(cluster), network_(network) {}

  // `damage` takes the voter's disk, or does nothing if too many members have lost theirs.
  void strike(std::function<void(SimNode&)> damage);

 private:
  void await_vote(int tries);
  void forget_vote();
  void replace_leader();
  void end();

  Cluster& cluster_;
  ClientNetwork& network_;
  std::function<void(SimNode&)> damage_;
  // Null while no such schedule is under way.
  SimNode* leader_ = nullptr;
  SimNode* candidate_ = nullptr;
  SimNode* voter_ = nullptr;
  SimNode* late_ = nullptr;  // the member that hears of the candidate last
};

}  // namespace conclave::sim
