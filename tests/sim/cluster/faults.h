#pragma once

#include <functional>
#include <list>
#include <vector>

#include "tests/sim/cluster/clients/lease_clients.h"
#include "tests/sim/cluster/cluster.h"
#include "tests/sim/cluster/drains.h"
#include "tests/sim/cluster/forgotten_vote.h"
#include "tests/sim/cluster/member_copy.h"
#include "tests/sim/cluster/operator.h"

namespace conclave::sim {

// Strikes the cluster with the faults of the plan until it is to heal; several may last at the same
// time. All members may be down together, but only a minority may lose its data for good.
class Faults {
 public:
  Faults(Cluster& cluster, ClientNetwork& network, Leases& leases, LeaseClient& lease_client,
         const Operator& keeper, Drains& drains);

  void start();
  // Narrows the member's paths, and gives any member a long write that changes nothing.
  void narrow_paths(SimNode& node);
  const MemberCopy& copy(SimNode& node) { return copies_.emplace_back(cluster_, node); }

 private:
  void strike();
  void strike(Fault fault);
  void crash_amid_entry(SimNode& node);
  void cut(bool both_ways);
  void hang_disk(SimNode& node);
  void stop_for_a_while(SimNode& node);
  void damage(SimNode& node, Fault fault);
  bool may_lose_data(const SimNode& node) const;
  void lose_volume(SimNode& node);
  bool may_lose_volume(const SimNode& node) const;
  bool has_pending_change() const;
  void unmount_majority();
  void compact();
  void transfer();
  void defragment(SimNode& node);

  Cluster& cluster_;
  ClientNetwork& network_;
  Leases& leases_;
  LeaseClient& lease_client_;
  const Operator& keeper_;
  Drains& drains_;
  ForgottenVote forgotten_vote_;
  std::list<MemberCopy> copies_;
  std::vector<Fault> at_moments_;
  bool has_started_ = false;
};

}  // namespace conclave::sim
