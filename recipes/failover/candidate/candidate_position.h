#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "conclave/failover/candidate/candidate_context.h"
#include "conclave/failover/candidate/candidate_memory.h"
#include "conclave/failover/candidate/candidate_role.h"
#include "conclave/failover/rules/replay.h"

namespace conclave::election {

// Tracks the service's replication position, when it was read, and which leaders the service has
// followed. This class asks the service for its position whenever decide() (rules/verdict.h) needs
// a fresh one. It sends nothing to the store.
class CandidatePosition {
 public:
  struct Placement {
    std::string queue_key{};  // empty if the candidate is not in the queue
    bool catches_up = false;  // the demoted leader waits for its successor to catch up
    Instant may_enter_at{};
    Instant deadline = Instant::max();
  };

  CandidatePosition(CandidateContext& context, const CandidateMemory& memory,
                    const CandidateRole& role);

  // Call this with each reading, before anything uses it. If the last leader's service has gone
  // back to the history of its election, the reading becomes the first position of the term.
  void convert_old_numbering(Rank& position, Provenance& provenance);
  void on_position(Instant now, Rank position, std::uint64_t serial, Provenance provenance);
  void on_following(TermId term, bool succeeded);
  void on_promoted();
  // With --copies, adds `leader` to the published list of leaders that the service may replicate.
  // Returns true once the store has that list, so that replication may begin.
  bool record_upstream(const Snapshot& snapshot, const Place& leader);
  // Marks the position as outdated until it is read again, because the hook may have changed data.
  void on_hook_ended() { after_hook_serial_ = asked_serial_ + 1; }
  void on_session_opened() { first_ttl_ends_.reset(); }
  // Asks the service for its position, and returns the number of that query.
  std::uint64_t ask_for_position(Instant now);
  bool has_answered(std::uint64_t serial) const { return answered_serial_ >= serial; }
  // Call this after every input, before any of the queries below.
  void advance(Instant now, const Placement& placement);

  // The status that this candidate publishes, including the state of its service's data.
  Entry entry() const;
  Rank position() const {
    return facts_.reading.is_missing || is_outdated() ? std::nullopt : facts_.position;
  }
  bool is_outdated() const;
  // The position that this candidate reached as leader: the highest reading if max_lag is set, and
  // otherwise the latest. It is empty until the position is read after the demotion or --resume.
  Rank final_position() const;
  // Whether the service's position is more than max_lag below the last position that a leader
  // reported. If this candidate was that leader itself, true means that its service has lost data.
  bool is_behind() const;
  // The result of is_behind() when the position was last read. Between reads the leader moves on
  // while this candidate's known position does not, so is_behind() would overstate the lag.
  bool was_read_behind() const { return was_read_behind_; }
  // Whether a failover has waited a whole TTL for a new reading of this candidate's position.
  bool is_reading_overdue() const { return is_reading_overdue_; }
  Instant answered_at() const { return answered_at_; }
  Instant recovered_at() const { return recovered_at_; }
  bool has_moved() const { return has_moved_; }
  Rank position_at_promotion() const { return position_at_promotion_; }
  // Whether the service has been promoted, and has not been told to follow anybody since.
  bool has_no_upstream() const { return facts_.upstreams == std::vector{context_.candidate}; }
  // Whether a position query has finished, even with an error, since this candidate's term ended.
  // If the service stayed promoted while failover was paused, only a query after --resume counts.
  bool is_read_after_own_term() const { return facts_.reading.after_term == memory_.own_term(); }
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
  void note_recovery(Instant now);
  void note_terms();
  void note_led_position(const Term& own);
  void note_need_for_position(Instant now, const Snapshot& snapshot, const Placement& placement,
                              bool is_awaited);
  bool is_monotonic() const;
  Rank best_follower_in(const Snapshot& snapshot) const;
  void load(const Entry& record);
  void note_highest();
  void note_pace(Rank position);
  bool keeps_up() const;
  void note_lag(Instant now, const Snapshot& snapshot, const Placement& placement);
  void note_silence();
  void note_overdue_reading(Instant now);
  void note_first_ttl(Instant now, const Placement& placement);
  void note_replay(Instant now, std::int64_t request);

  CandidateContext& context_;
  const CandidateMemory& memory_;
  const CandidateRole& role_;
  Entry facts_;  // our status, without the fields that CandidateRole fills in
  // The last reading before this process last promoted the service. The first reading afterwards
  // replaces it if that one names a history, because a promotion may begin to count anew.
  Rank position_at_promotion_;
  bool has_follow_failed_ = false;
  bool has_moved_ = false;   // the service has reported two different positions
  bool has_loaded_ = false;  // we have looked for the status that an earlier process stored
  bool was_read_behind_ = false;
  bool is_lag_checked_ = false;  // the latest position has been compared with max_lag
  std::optional<Instant> first_ttl_ends_;
  // The term before the latest failover during which our position queries began to fail.
  TermId silent_after_ = 0;
  // The term before the latest failover during which our position queries recovered.
  TermId back_after_ = 0;
  // Whether the service has been healthy, and has answered without hanging, since `recovered_at_`.
  bool is_well_ = false;
  Instant recovered_at_{};
  TermId recovered_after_ = 0;          // the term before the latest failover in which it recovered
  Duration answer_interval_{};          // between the last two answers to position queries
  std::optional<Instant> stale_since_;  // when a failover began to wait for our position
  bool is_reading_overdue_ = false;

  Rank leaders_at_reading_;  // the leader's position when this candidate last read its own
  // How many consecutive reads found this follower at or past the position that the leader had at
  // the previous read.
  int readings_in_step_ = 0;

  Reported latest_;            // the latest successful reading
  Reported before_promotion_;  // the latest one that no running hook had made outdated
  // The last leader's name for its history, and our service's name when we first saw the leader's.
  std::string leaders_history_;
  std::string history_before_following_;
  bool has_just_followed_ = false;  // true from a successful follow hook until the next reading

  bool is_just_promoted_ = false;  // true from a promotion until the position is next read
  Rank highest_;                   // the peak position since the last promotion or change of leader
  // How the position has changed in this candidate's last term. One decrease might be data loss.
  // After a second decrease, the reported number is assumed not to be a replication offset.
  enum class Trend : std::uint8_t { constant, grows, has_fallen, erratic };
  Trend trend_ = Trend::constant;

  TermId to_read_after_ = 0;  // the position must be read again after this term's end
  // The number of the first position query that was sent after the term `to_read_after_` ended.
  std::uint64_t needed_serial_ = 0;
  std::uint64_t after_hook_serial_ = 0;  // the number of the first query after the last hook
  std::uint64_t asked_serial_ = 0;
  std::uint64_t answered_serial_ = 0;
  Instant answered_at_{};
  Instant ask_again_at_{};
  // The highest position of any follower at --resume, taken before the leader reads its own
  // position. So if this is higher, a follower has data that did not come from the leader.
  Rank best_follower_{};
  bool was_awaited_ = false;  // a demoted leader was waiting for this candidate to catch up

  ReplayPace replay_;
  std::int64_t successor_request_ = 0;  // the revision of a pending hand-over to us, or 0
};

}  // namespace conclave::election
