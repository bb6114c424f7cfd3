#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "conclave/failover/candidate/candidate_context.h"
#include "conclave/failover/candidate/candidate_history.h"
#include "conclave/failover/candidate/candidate_role.h"
#include "conclave/failover/candidate/position_lag.h"
#include "conclave/failover/candidate/position_queries.h"

namespace conclave::election {

// Tracks the service's data: its replication position, its history, the leaders that it has led or
// followed, and whether any of it was lost. PositionQueries knows how recent the position is, and
// PositionLag how far it is behind. This class sends nothing to the store.
class CandidatePosition {
 public:
  CandidatePosition(CandidateContext& context, const CandidateHistory& history,
                    const CandidateRole& role);

  void take_limits();  // copies the lag limit and --copies from the configuration
  // Call this with each position, before using it. If our service led last and is back in the
  // history from before its promotion, this replaces the position with its term's first position.
  void convert_old_numbering(Rank& position, Provenance& provenance);
  void on_position(Instant now, Rank position, std::uint64_t serial, Provenance provenance);
  void on_following(TermId term, bool succeeded);
  void on_promoted();
  void on_session_opened() { lag_.on_session_opened(); }
  // With --copies, adds `leader` to the published list of leaders that the service may replicate.
  // Returns true once the store has that list, so that replication may begin.
  bool record_upstream(const Snapshot& snapshot, const Place& leader);
  // Call this after every input, before any of the queries below.
  void advance(Instant now, const Placement& placement);

  PositionQueries& queries() { return queries_; }
  const PositionQueries& queries() const { return queries_; }
  const PositionLag& lag() const { return lag_; }
  // The status that this candidate publishes, including the state of its service's data.
  Entry entry() const;
  Rank position() const {
    return facts_.reading.is_missing || queries_.is_outdated() ? std::nullopt : facts_.position;
  }
  // The position that this candidate reached as leader: the highest reading if max_lag is set, and
  // otherwise the latest. It is empty until the position is read after the demotion or --resume.
  Rank final_position() const;
  // Whether the service's position is more than max_lag below the last position that a leader
  // reported. If this candidate was that leader itself, true means that its service has lost data.
  bool is_behind() const;
  bool has_moved() const { return has_moved_; }
  Rank position_at_promotion() const { return position_at_promotion_; }
  // Whether the service has been promoted, and has not been told to follow anybody since.
  bool has_no_upstream() const { return facts_.upstreams == std::vector{context_.candidate}; }
  // Whether a position query has finished, even with an error, since this candidate's term ended.
  // If the service stayed promoted while failover was paused, only a query after --resume counts.
  bool is_read_after_own_term() const { return queries_.read_after() == history_.own_term(); }
  // Whether the service that stayed promoted while failover was paused now lacks data, for example
  // because it was restarted, or because a follower was promoted by hand.
  bool lacks_data() const;
  bool has_own_history() const { return facts_.provenance.is_own; }
  bool is_restored() const;

 private:
  // A reading as the service has reported it, before any conversion.
  struct Reported {
    Rank position{};
    std::string history{};
    bool is_converted = false;
  };

  const Term* last_term_if_own() const;
  void note_followed_history(const Term* last);
  void note_renumbering(const Term& own, bool names_history);
  void note_terms();
  void note_led_position(const Term& own);
  void note_need_for_position(Instant now, const Snapshot& snapshot, const Placement& placement,
                              bool is_awaited);
  bool is_monotonic() const;
  Rank best_follower_in(const Snapshot& snapshot) const;
  void load(const Entry& record);
  void note_highest();

  CandidateContext& context_;
  const CandidateHistory& history_;
  const CandidateRole& role_;
  PositionQueries queries_{context_, role_};
  PositionLag lag_{context_, history_, role_, queries_};
  Entry facts_;  // our status, without the fields that the role, the queries and the lag fill in
  // The last position before this process last promoted the service. A promotion may reset the
  // numbering, so the first reading afterwards replaces this value if the reading has a history id.
  Rank position_at_promotion_;
  bool has_follow_failed_ = false;
  bool has_moved_ = false;   // the service has reported two different positions
  bool has_loaded_ = false;  // we have looked for the status that an earlier process stored

  Reported latest_;            // the latest successful reading
  Reported before_promotion_;  // the latest reading that no hook had made outdated
  // The last leader's history id, and our service's history id when we first saw the leader's.
  std::string leaders_history_;
  std::string history_before_following_;
  bool has_just_followed_ = false;  // true from a successful follow hook until the next reading

  bool is_just_promoted_ = false;  // true from a promotion until the position is next read
  Rank highest_;                   // the peak position since the last promotion or change of leader
  // How the position has changed in this candidate's last term. One decrease might be data loss.
  // After a second decrease, the reported number is assumed not to be a replication offset.
  enum class Trend : std::uint8_t { constant, grows, has_fallen, erratic };
  Trend trend_ = Trend::constant;

  // The highest position of any follower at --resume, taken before the leader reads its own
  // position. If it exceeds the leader's, a follower has data that did not come from the leader.
  Rank best_follower_{};
};

}  // namespace conclave::election
