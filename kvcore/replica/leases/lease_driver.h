#pragma once

#include <cstdint>
#include <optional>

#include "conclave/replica/core.h"
#include "conclave/replica/leases/lease_keeper.h"
#include "conclave/replica/writes/proposals.h"

namespace conclave::replica {

// Proposes renewals of leases and, on the leader, their expiry and timestamps.
//
// Leases expire by cluster time, which log entries carry as timestamps. Time after the last
// timestamp can be lost when the leader dies, so the leader logs a timestamp every 500 ms while
// leases exist. The leader's heartbeats carry the time, too: a follower that becomes the next
// leader goes on from there, and not from the last timestamp in the log.
class LeaseDriver {
 public:
  LeaseDriver(Core& core, Proposals& proposals) : core_(core), proposals_(proposals) {}

  void renew(const LeaseKeeper::Renewal& renewal) { keeper_.add(renewal); }
  void tick(Instant now);
  // Puts renewals, timestamps and expiries that are due into the log.
  void propose_due(Instant now);
  // When propose_due() next has work: waiting renewals, or a lease that ends between two ticks.
  std::optional<Instant> next_deadline() const;

  // Requeues the renewals in flight, since the leader change may have lost their entry.
  void leader_changed();
  void begin_to_lead(Instant now);
  void store_replaced() { keeper_.restart(); }
  void refused(std::uint64_t sequence);
  // Handles an applied entry that this member proposed by itself.
  void applied(const Proposal& proposal, const StateMachine::Outcome& outcome);
  // Takes the cluster time from a heartbeat of the leader.
  void note_leader_time(const raft::Message& message);

  std::size_t callers() const { return keeper_.size(); }
  void expire(Instant now);
  void abandon(api::Refusal refusal);

 private:
  // The latest time that a leader has sent.
  struct LeaderTime {
    raft::Term term = 0;
    std::int64_t time_ms = 0;
    friend auto operator<=>(const LeaderTime&, const LeaderTime&) = default;
  };

  void propose_expiries(Instant now);
  void log_timestamp(Instant now);
  std::int64_t time_before_leading() const;

  Core& core_;
  Proposals& proposals_;
  LeaseKeeper keeper_;
  LeaderTime leader_time_;
  std::optional<Instant> expiry_check_at_;
  std::int64_t logged_ms_ = 0;  // the time in the last timestamp-only proposal
};

}  // namespace conclave::replica
