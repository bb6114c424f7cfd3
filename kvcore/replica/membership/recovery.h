#pragma once

#include "conclave/replica/core.h"
#include "conclave/replica/writes/proposals.h"

namespace conclave::replica {

// The recovery of a member whose disk was damaged: it gets everything anew from the others.
//
// The member has lost the record of its votes, and entries that it had acknowledged. Such an entry
// may be committed although only a bare majority had it, this member included. So the member has no
// vote at first, and says so in its responses: the others need a majority without it, except where
// there is only one other (raft::Node::counts_voteless()). It proposes an entry, and gets its vote
// back once it has applied an entry that it has proposed since it came back.
//
// By then the member has every entry that it ever helped to commit. Also, no candidate that it
// voted for earlier can still win, because a majority has the new entry and will not vote for a log
// that lacks it. Waiting for the cluster's commit index, as a read does, would not be enough,
// because that candidate's log may reach that index.
//
// Invariants:
// - A member without a vote only follows. It neither campaigns nor leads.
// - A voter that has found its log incomplete does not proceed, so it sends no further vote.
class Recovery {
 public:
  Recovery(Core& core, Proposals& proposals) : core_(core), proposals_(proposals) {}

  // Checks whether this log has the entries that the leader's message presumes. If it returns
  // false, do not pass the message to Raft.
  bool accepts(const raft::Message& message, Instant now);
  void own_entry_applied() { own_entry_applied_ = true; }
  // Proposes the entry and, once it is applied, takes the vote back.
  void proceed(Instant now);

  // Whether the log lacks entries that this member has acknowledged, although it was not started to
  // recover.
  bool has_lost_log() const { return log_lost_; }

 private:
  void propose_entry(Instant now);

  Core& core_;
  Proposals& proposals_;
  bool log_lost_ = false;
  Instant told_leader_{};  // when this member last sent LogLost
  Instant proposed_{};
  bool own_entry_applied_ = false;
};

}  // namespace conclave::replica
