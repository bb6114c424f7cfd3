#pragma once

#include <cstdint>
#include <vector>

#include "tests/sim/cluster/cluster.h"

namespace conclave::sim {

// The operator of a cluster with little space: raises alarms, takes them back, and makes room.
//
// Checked:
//
// - A list of alarms shows the state at some moment between the call and its answer.
// - In the end quota alarms are taken back automatically once there is room. The operator takes
//   back only its own alarms, and makes room, unless history is compacted automatically. (If this
//   failed, no write would get through, which other checks notice.)
class SpaceKeeper {
 public:
  SpaceKeeper(Cluster& cluster, ClientNetwork& network) : cluster_(cluster), network_(network) {}

  // Does nothing if the plan has no lack of space.
  void start();
  std::uint64_t list_count() const { return list_count_; }

 private:
  void look();
  void look_again();
  void strike();
  void set_right();
  void make_room();
  void change(etcdserverpb::AlarmRequest::AlarmAction action, raft::NodeId member);
  void list();
  std::vector<raft::NodeId> alarmed() const;

  Cluster& cluster_;
  ClientNetwork& network_;
  std::uint64_t list_count_ = 0;
};

}  // namespace conclave::sim
