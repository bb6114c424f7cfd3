#pragma once

#include <cstdint>
#include <map>
#include <optional>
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
  // others refuse it, or if it is banished.
  //
  // `witness` is set if the peer says that this member was removed or is a copy, and says so at its
  // advertised address. It is the incarnation of the peer's data directory.
  void dismissed(raft::NodeId peer, std::string reason, std::uint64_t witness);
  void accepted(raft::NodeId peer) { dismissed_by_.erase(peer); }
  // The reason why this member must end, if it must.
  const std::optional<std::string>& dismissal() const { return dismissal_; }
  // The reason why it must also stay stopped. One witness is enough for that, if the membership has
  // recorded its data directory: members that were given up may be a majority among themselves.
  std::optional<std::string> banishment() const;

 private:
  struct Dismissal {
    std::string reason;
    std::uint64_t witness = 0;
  };

  Core& core_;
  Instant ends_at_{};  // once it is removed
  std::map<raft::NodeId, Dismissal> dismissed_by_;
  std::optional<std::string> dismissal_;
};

}  // namespace conclave::replica
