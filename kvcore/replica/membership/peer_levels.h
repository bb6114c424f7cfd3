#pragma once

#include <map>
#include <set>

#include "conclave/base/level.h"
#include "conclave/raft/types.h"

namespace conclave::replica {

// Remembers the level (see LEVELS.md) that each peer reported when it connected. A level is
// reliable only while the peer is connected, because the peer may restart with another release.
class PeerLevels {
 public:
  void greeted(raft::NodeId peer, Level level) { peers_[peer] = {level, true}; }
  void parted(raft::NodeId peer) {
    if (const auto found = peers_.find(peer); found != peers_.end()) found->second.linked = false;
  }

  // Returns the peer's level, or kUnknownLevel if the peer is not connected.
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
  // Returns the peer's last known level, or kUnknownLevel if it never connected to this process.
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
