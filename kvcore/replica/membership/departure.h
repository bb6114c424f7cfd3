#pragma once

#include <optional>
#include <set>
#include <string>

#include "conclave/replica/core.h"

namespace conclave::replica {

// Ends a member that no longer belongs to the cluster: it was removed, or the others do not know
// it.
class Departure {
 public:
  explicit Departure(Core& core) : core_(core) {}

  bool is_removed() const { return core_.state.membership().removed(core_.options.self.id); }
  // A removed member keeps running for three election timeouts, because it may be the only one that
  // knows that its removal is committed. It passes on the commit index when it rejects a vote.
  bool is_over(Instant now);

  // Notes that `peer` refuses this member. A single peer may be left over from a cluster that was
  // restored, or founded again with the same ids. So this member ends only if more than half of the
  // others refuse it.
  void dismissed(raft::NodeId peer, std::string reason);
  void accepted(raft::NodeId peer) { dismissed_by_.erase(peer); }
  // The reason why this member must end, if it must.
  const std::optional<std::string>& dismissal() const { return dismissal_; }

 private:
  Core& core_;
  Instant ends_at_{};  // once it is removed
  std::set<raft::NodeId> dismissed_by_;
  std::optional<std::string> dismissal_;
};

}  // namespace conclave::replica
