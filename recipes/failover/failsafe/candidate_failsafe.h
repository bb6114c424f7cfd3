#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "conclave/failover/candidate/candidate_context.h"
#include "conclave/failover/candidate/candidate_history.h"
#include "conclave/failover/candidate/candidate_place.h"
#include "conclave/failover/candidate/candidate_role.h"
#include "conclave/failover/failsafe/promise_keeper.h"
#include "conclave/failover/failsafe/promise_seeker.h"

namespace conclave::election {

// Runs failsafe mode, in which a leader keeps leading during a cluster outage as long as all other
// candidates promise over UDP not to lead; see README.md. This class drives PromiseSeeker and
// PromiseKeeper, and computes the deadline. Without CandidateConfig::failsafe it does nothing.
//
// Only a leader asks for promises, and it forgets them once its service has stopped. A candidate
// confirms that the last leader has stopped only after its own service and promise have ended.
class CandidateFailsafe {
 public:
  CandidateFailsafe(CandidateContext& context, CandidateHistory& history, const CandidateRole& role,
                    const CandidatePlace& place);

  // Call this after CandidateHistory::update(), and before decide().
  void advance(session::Moment moment);
  void on_datagram(session::Moment moment, std::string_view bytes);
  // Call this when a promotion begins. It resets the leader's deadline, except on a re-election.
  void on_promotion();
  void set_position(Rank position) { position_ = position; }

  // Returns `moment` with `valid_until` set to the leader's deadline, as extended by failsafe mode.
  session::Moment with_promises(session::Moment moment) const;
  // Whether this leader's peers have promised not to lead until after its lease expires.
  bool needs_no_lease() const { return is_leading() && promised_until_ > renewed_until_; }
  // Whether the leader's key has expired, but it still leads because all peers promised not to.
  bool leads_without_key() const { return leads_without_key_ && is_leading(); }
  Clearance clearance(Instant now) const;
  std::int64_t run() const { return self_.run; }
  void add_to(Entry& entry) const;
  void check_invariants(Instant now) const;

 private:
  bool is_leading() const {
    return role_.state() == CandidateRole::State::leading ||
           (role_.state() == CandidateRole::State::promoting && seeker_);
  }
  void drop_promises();
  void advance_without_key(session::Moment moment);
  // The time from which a renewal of the lease counts as overdue.
  Instant overdue_at(session::Moment moment) const;
  void advance_as_leader(session::Moment moment);
  void ask_if_due(session::Moment moment);
  void write_roster(session::Moment moment, const Snapshot& snapshot);
  void end_seeking();

  CandidateContext& context_;
  CandidateHistory& history_;
  const CandidateRole& role_;
  const CandidatePlace& place_;
  Peer self_;

  std::optional<PromiseKeeper> keeper_;
  std::int64_t released_roster_ = 0;
  Instant logged_wait_until_{};  // the end of the wait for promises that we have last logged

  std::optional<PromiseSeeker> seeker_;
  std::uint64_t promotions_ = 0;
  Instant renewed_until_{};   // the lease is known to be valid until this time
  Instant promised_until_{};  // the peers have promised not to lead until this time
  bool is_overdue_ = false;
  bool rests_on_promises_ = false;  // we have logged that we lead without a renewed lease
  bool leads_without_key_ = false;
  Rank position_;
  Instant asked_at_{};
  Instant write_at_{};
  std::int64_t written_over_ = -1;  // the revision that the last write tried to replace
};

}  // namespace conclave::election
