#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <vector>

#include "tests/sim/cluster/cluster.h"

namespace conclave::sim {

// A lower bound on the true time during which the cluster had a leader that could commit. Apart
// from the drift of the leaders' clocks, the cluster time advances at least this fast.
class ServedTime {
 public:
  explicit ServedTime(Cluster& cluster) : cluster_(cluster) {}

  // Adds the time since the last call, which is `pause`, if a leader could commit during it.
  void look(Duration pause);
  Duration total() const { return total_; }

 private:
  bool is_served(const SimNode& leader);
  bool hears(const SimNode& voter, const SimNode& leader);

  Cluster& cluster_;
  raft::LogPosition leader_;  // the last one that served: its term, and its id as `index`
  bool served_ = false;
  Duration settling_{};  // the part of this leader's time that does not count
  Duration lost_{};      // time that leader changes may have lost, yet to be deducted
  Duration total_{};
};

// Checked for every lease: it is gone once its TTL and a second of served time have passed since it
// was granted or last renewed. And it was renewed only if a client had asked for that, whether the
// client got an answer or not.
class LeaseDeadlines {
 public:
  explicit LeaseDeadlines(Cluster& cluster);

 private:
  struct Lease {
    Duration ttl{};
    Duration touched{};  // in served time
  };
  // The renewals that clients have asked for.
  struct Asked {
    std::vector<std::weak_ptr<void>> calls;
    Duration until{};  // in served time
  };

  std::shared_ptr<void> ask(std::int64_t id);
  void touch(std::int64_t id, bool by_renewal);
  void look();

  Cluster& cluster_;
  ServedTime served_;
  const Duration grace_;
  std::map<std::int64_t, Lease> leases_;
  std::map<std::int64_t, Asked> asked_;
};

}  // namespace conclave::sim
