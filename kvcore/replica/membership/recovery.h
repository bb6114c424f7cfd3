#pragma once

#include "conclave/replica/core.h"
#include "conclave/replica/writes/proposals.h"

namespace conclave::replica {

// The recovery of a member whose disk was damaged: it gets everything anew from the others.
//
// The member has lost the record of its votes, and entries that it had acknowledged. Such an entry
// may be committed although only a bare majority had it, this member included. So the member has no
// vote at first, and says so in its answers: the others need a majority without it, except where
// there is only one other (raft::Node::counts_voteless()). It proposes an entry, and gets its vote
// back once it has applied an entry that it has proposed since it came back.
//
// By then it has all that it ever helped to commit. And no candidate for which it voted before can
// still win: a majority has the new entry and the candidate does not. Any two majorities share a
// member, and that member votes for no log that lacks the entry. To wait for the group's commit
// index, as a read does, would not be enough: that candidate's log may reach as far.
//
// Invariants:
// - A member without a vote only follows. It neither campaigns nor leads.
// - A voter that has found its log incomplete does not proceed, so it sends no further vote.
class Recovery {
 public:
  Recovery(Core& core, Proposals& proposals) : core_(core), proposals_(proposals) {}

  // Checks whether this log has the entries that the leader's message presumes. False: the message
  // must not be stepped.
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
  Instant told_leader_{};  // that the log is lost
  Instant proposed_{};
  bool own_entry_applied_ = false;
};

}  // namespace conclave::replica
