#pragma once

#include <map>
#include <memory>

#include "conclave/transport/copies.h"

#include "tests/sim/cluster/cluster.h"

namespace conclave::sim {

// A clone of a running member, which boots at another address and calls the other members. If one
// of them takes it for the member, it gets that one's messages. It calls only those that reach the
// original, since to any other it is a member that has moved with an old disk; rollback_test.cc
// plays that. It must outlive the world's events.
class MemberCopy {
 public:
  MemberCopy(Cluster& cluster, SimNode& original);

  bool is_banished() const { return replica_->is_banished(); }

 private:
  struct Judge {
    transport::Copies copies;
    std::uint64_t lives = 0;  // of both ends of its dialled link
  };

  void call_members();
  void call(SimNode& peer);

  Cluster& cluster_;
  SimNode& original_;
  test::MemoryStorage storage_;
  std::unique_ptr<replica::Replica> replica_;
  std::map<raft::NodeId, Judge> judges_;
};

}  // namespace conclave::sim
