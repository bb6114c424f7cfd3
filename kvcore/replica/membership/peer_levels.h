#pragma once

#include <map>
#include <set>

#include "conclave/base/level.h"
#include "conclave/raft/types.h"

namespace conclave::replica {

// The levels that other members have shown when their links opened. A level counts only while the
// member is linked: one that is down may come back with another program.
class PeerLevels {
 public:
  void greeted(raft::NodeId peer, Level level) { peers_[peer] = {level, true}; }
  void parted(raft::NodeId peer) {
    if (const auto found = peers_.find(peer); found != peers_.end()) found->second.linked = false;
  }

  // kUnknownLevel unless the member is linked.
  Level present(raft::NodeId peer) const {
    const auto found = peers_.find(peer);
    return found != peers_.end() && found->second.linked ? found->second.level : kUnknownLevel;
  }
  std::set<raft::NodeId> linked() const {
    std::set<raft::NodeId> members;
    for (const auto& [id, peer] : peers_) {
      if (peer.linked) members.insert(id);
    }
    return members;
  }
  // kUnknownLevel if the member has not been linked since this process began.
  Level last(raft::NodeId peer) const {
    const auto found = peers_.find(peer);
    return found != peers_.end() ? found->second.level : kUnknownLevel;
  }

 private:
  struct Peer {
    Level level = kUnknownLevel;
    bool linked = false;
  };

  std::map<raft::NodeId, Peer> peers_;
};

}  // namespace conclave::replica
