#pragma once

#include <map>
#include <set>
#include <string>

#include "conclave/replica/core.h"

namespace conclave::replica {

// Decides when a restarted member is ready, so that a rolling restart may stop the next member.
//
// Following the Raft leader is not enough. If members get new addresses while DNS still returns the
// old addresses, two restarted members may each reach the third but not each other. So a member
// must also be connected to every voter that any other member is connected to. A voter that nobody
// reaches counts as dead, and does not delay readiness.
//
// A member stays ready until it restarts, even if another member stops. A link that goes missing
// later is only reported, in Core::missing_links.
class Readiness {
 public:
  explicit Readiness(Core& core) : core_(core) {}

  // Asks the peers which links they have, as long as this member lacks a link to some voter.
  void tick();
  void receive(raft::NodeId from, const LinkReport& report);
  void proceed() { is_reached_ = is_reached_ || obstacle().empty(); }

  bool is_reached() const { return is_reached_; }
  // Returns a sentence that tells the operator why the member is not ready, or "" if it is ready.
  std::string obstacle() const;

 private:
  std::set<raft::NodeId> unlinked_voters() const;
  // Returns a member that has reported a link to `voter`, or 0 if there is none.
  raft::NodeId link_to(raft::NodeId voter) const;
  void count_missing_links(const std::set<raft::NodeId>& unlinked);
  std::string name_of(raft::NodeId member) const;

  Core& core_;
  bool is_reached_ = false;
  int ticks_asked_ = 0;
  int ticks_to_question_ = 0;
  std::map<raft::NodeId, Duration> missing_for_;  // how long each expected link has been missing
  std::map<raft::NodeId, std::set<raft::NodeId>> links_of_others_;
};

}  // namespace conclave::replica
