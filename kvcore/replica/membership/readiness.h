#pragma once

#include <map>
#include <set>
#include <string>

#include "conclave/replica/core.h"

namespace conclave::replica {

// Decides when a member that has started can take the place of the next one that stops.
//
// To follow the leader is not enough for that. If members get new addresses while DNS still gives
// out the old ones, two restarted members each reach the third, but not each other. So a member
// also needs a link with every voter that another member has a link with. A voter that nobody
// reaches is dead, and holds nobody up.
//
// The decision is made once for each start: a member does not turn unready because another stops.
// A link that is missing later is reported instead, in Core::missing_links.
class Readiness {
 public:
  explicit Readiness(Core& core) : core_(core) {}

  // Asks the other members for their links, while this one lacks a link with a voter.
  void tick();
  void receive(raft::NodeId from, const LinkReport& report);
  void proceed() { is_reached_ = is_reached_ || obstacle().empty(); }

  bool is_reached() const { return is_reached_; }
  // What the member still waits for, as a sentence for the operator. Empty: nothing.
  std::string obstacle() const;

 private:
  std::set<raft::NodeId> unlinked_voters() const;
  // A member that has a link with `voter`; 0 if none has said so.
  raft::NodeId link_to(raft::NodeId voter) const;
  void count_missing_links(const std::set<raft::NodeId>& unlinked);
  std::string name_of(raft::NodeId member) const;

  Core& core_;
  bool is_reached_ = false;
  int ticks_asked_ = 0;
  int ticks_to_question_ = 0;
  std::map<raft::NodeId, Duration> missing_for_;  // the links that others have
  std::map<raft::NodeId, std::set<raft::NodeId>> links_of_others_;
};

}  // namespace conclave::replica
