#pragma once

#include <cstdint>

#include "tests/sim/cluster/cluster.h"
#include "tests/sim/cluster/operator.h"

namespace conclave::sim {

// Tells members to stop, like an operator who restarts them, and checks how they end.
//
// Checked:
// - A member that ends in time has answered every caller.
// - If nothing else is wrong, each member ends in time, and no caller is left in doubt.
// - In that case a leader also has a successor long before an election could have made one.
class Drains {
 public:
  Drains(Cluster& cluster, const Operator& keeper);

  void drain(SimNode& node);
  // Another fault strikes the cluster.
  void disturbed() { ++disturbances_; }
  std::uint64_t count() const { return count_; }
  // The number of drains during which nothing else was wrong.
  std::uint64_t calm_count() const { return calm_count_; }

  static constexpr Duration kLongestGap = std::chrono::milliseconds(100);

 private:
  bool all_well() const;
  void ended(const DrainEnd& end);
  void look_for_successor(raft::NodeId old, Instant began, std::uint64_t disturbances);

  Cluster& cluster_;
  const Operator& keeper_;
  std::uint64_t disturbances_ = 0;
  raft::NodeId watched_ = 0;         // the member whose drain began in a healthy cluster; 0: none
  std::uint64_t watched_since_ = 0;  // disturbances_ when that drain began
  std::uint64_t count_ = 0;
  std::uint64_t calm_count_ = 0;
};

}  // namespace conclave::sim
