#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "conclave/failover/candidate/candidate_context.h"
#include "conclave/failover/candidate/candidate_history.h"
#include "conclave/failover/candidate/candidate_role.h"
#include "conclave/failover/candidate/position_queries.h"
#include "conclave/failover/rules/replay.h"

namespace conclave::election {

struct Placement {
  std::string queue_key{};  // empty if the candidate is not in the queue
  bool catches_up = false;  // the demoted leader waits for its successor to catch up
  Instant may_enter_at{};
  Instant deadline = Instant::max();
};

// Tracks how far the service is behind the leader, in its position and in its replay. A service
// that has just started or recovered may be behind other candidates too, so this class also times
// the wait for a better candidate. In all functions, `own` is this candidate's status.
class PositionLag {
 public:
  PositionLag(CandidateContext& context, const CandidateHistory& history, const CandidateRole& role,
              PositionQueries& queries)
      : context_(context), history_(history), role_(role), queries_(queries) {}

  // Call this before the new position is stored in `own` or passed to PositionQueries.
  void on_reading(Instant now, const Entry& own, Rank position, std::int64_t replay_lag);
  void on_session_opened() { first_ttl_ends_.reset(); }
  // `request` is the revision of a pending hand-over to this candidate, or 0.
  void advance(Instant now, const Snapshot& snapshot, const Entry& own, const Placement& placement,
               std::int64_t request);
  void add_to(Entry& own) const;

  // Whether the service exceeded max_lag when its position was last read. Between reads the leader
  // moves on while our known position does not, so a new comparison would overstate the lag.
  bool was_read_behind() const { return was_read_behind_; }
  // How much of the leader's data the service had not applied at the last read, if known.
  Rank unapplied() const { return unapplied_; }
  Instant recovered_at() const { return recovered_at_; }

 private:
  bool keeps_up(const Entry& own) const;
  void note_replay(Instant now, std::int64_t request);
  void note_recovery(Instant now, const Entry& own);
  void note_silence(const Entry& own);
  void note_first_ttl(Instant now, const Entry& own, const Placement& placement);

  CandidateContext& context_;
  const CandidateHistory& history_;
  const CandidateRole& role_;
  PositionQueries& queries_;

  bool was_read_behind_ = false;
  bool is_lag_checked_ = false;  // the latest position has been compared with max_lag
  Rank leaders_at_reading_;      // the leader's position when this candidate last read its own
  Rank unapplied_;
  // How many consecutive reads found this follower at or past the position that the leader had at
  // the previous read.
  int readings_in_step_ = 0;
  ReplayPace replay_;
  std::int64_t successor_request_ = 0;  // the latest `request` of advance()

  std::optional<Instant> first_ttl_ends_;
  bool in_first_ttl_ = false;
  // The id of the term that had just ended when our position queries last began to fail.
  TermId silent_after_ = 0;
  // The id of the term that had just ended when our position queries last recovered.
  TermId back_after_ = 0;
  // Whether the service has been healthy, and has answered without hanging, since `recovered_at_`.
  bool is_well_ = false;
  Instant recovered_at_{};
  TermId recovered_after_ = 0;  // the term before the latest failover in which it recovered
  Duration answer_interval_{};  // the time between the last two responses to position queries
};

}  // namespace conclave::election
