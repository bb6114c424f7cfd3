#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "conclave/election/failover/candidate/candidate_context.h"
#include "conclave/election/failover/candidate/candidate_memory.h"
#include "conclave/election/failover/candidate/candidate_place.h"
#include "conclave/election/failover/candidate/candidate_role.h"
#include "conclave/election/failover/failsafe/promise_keeper.h"
#include "conclave/election/failover/failsafe/promise_seeker.h"

namespace conclave::election {

// The part of a candidate's machine that runs the failsafe mode; see README.md. It decides when the
// two sides speak, and what their promises mean for the candidate's own term. Without
// CandidateConfig::failsafe it does nothing.
class CandidateFailsafe {
 public:
  CandidateFailsafe(CandidateContext& context, CandidateMemory& memory, const CandidateRole& role,
                    const CandidatePlace& place);

  // Call it after the memory has taken the newest snapshot, and before any verdict.
  void advance(session::Moment moment);
  void on_datagram(session::Moment moment, std::string_view bytes);
  // A promotion begins. Only the lease counts for it, unless the service is in office already.
  void on_promotion();
  void set_position(Rank position) { position_ = position; }

  // `moment`, with the deadline of this candidate's term in place of the lease's.
  session::Moment with_promises(session::Moment moment) const;
  // Whether the service leads on promises that outlast its lease.
  bool needs_no_lease() const { return is_in_office() && promised_until_ > renewed_until_; }
  // Whether the service stays promoted although the term's key is gone, and is to get a new term.
  bool carries_term() const { return carries_ && is_in_office(); }
  Clearance clearance(Instant now) const;
  void add_to(Entry& entry) const;

 private:
  bool is_in_office() const {
    return role_.state() == CandidateRole::State::leading ||
           (role_.state() == CandidateRole::State::promoting && seeker_);
  }
  void drop_promises();
  void attend_lost_key(session::Moment moment);
  // A renewal is overdue from this time on.
  Instant overdue_at(session::Moment moment) const;
  void attend_term(session::Moment moment);
  void ask_if_due(session::Moment moment);
  void write_roster(session::Moment moment, const Snapshot& snapshot);
  void end_seeking();

  CandidateContext& context_;
  CandidateMemory& memory_;
  const CandidateRole& role_;
  const CandidatePlace& place_;
  Peer self_;

  std::optional<PromiseKeeper> keeper_;  // from the first advance() on
  std::int64_t released_roster_ = 0;

  std::optional<PromiseSeeker> seeker_;  // while the service is in office
  std::uint64_t promotions_ = 0;
  Instant renewed_until_{};   // the latest validity of the lease that it has seen in this term
  Instant promised_until_{};  // the deadline that promises have given this term
  bool is_overdue_ = false;
  bool rests_on_promises_ = false;  // and has said so in the log
  bool carries_ = false;
  Rank position_;
  Instant asked_at_{};
  Instant write_at_{};
  std::int64_t written_over_ = -1;  // the revision that the last write has compared
};

}  // namespace conclave::election
