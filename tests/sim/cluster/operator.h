#pragma once

#include <cstdint>
#include <string>

#include "tests/sim/cluster/cluster.h"

namespace conclave::sim {

// The operator of the cluster: replaces members that were wiped, restores the number of members
// and, if the plan says so, removes healthy ones. New members are added as learners, and promoted.
class Operator {
 public:
  Operator(Cluster& cluster, ClientNetwork& network) : cluster_(cluster), network_(network) {}

  void start();
  // No request under way can still change the membership, and it is as it should be.
  bool is_quiet() const;

 private:
  void look();
  void look_again(Duration at_least);
  bool start_missing();
  bool replace_wiped();
  bool promote();
  bool grow();
  bool shrink();
  void add_learner();
  void remove(raft::NodeId id);
  template <class Request, class Response>
  void ask(Request request, std::string what);

  Cluster& cluster_;
  ClientNetwork& network_;
  int added_ = 0;
  Instant last_change_{};
};

}  // namespace conclave::sim
