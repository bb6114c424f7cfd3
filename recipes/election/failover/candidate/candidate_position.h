#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "conclave/election/failover/candidate/candidate_context.h"
#include "conclave/election/failover/candidate/candidate_memory.h"
#include "conclave/election/failover/candidate/candidate_role.h"

namespace conclave::election {

// What a candidate knows about its service's data: the position, when that was read, and which
// terms the service has followed. This class asks the service for its position whenever a verdict
// (rules/verdict.h) needs a fresh one. It sends nothing to the store.
class CandidatePosition {
 public:
  // What the candidate's place in the queue has to do with it.
  struct Placement {
    std::string queue_key{};  // empty: it is not in the queue
    bool catches_up = false;  // it has been demoted, and waits for its successor
    Instant may_enter_at{};   // after a lost session
    Instant deadline = Instant::max();
  };

  CandidatePosition(CandidateContext& context, const CandidateMemory& memory,
                    const CandidateRole& role);

  void on_position(Instant now, Rank position, std::uint64_t serial, Provenance provenance);
  void on_following(TermId term, bool succeeded);
  void on_promoted();
  // The service is about to follow that leader. Returns whether the store knows that.
  bool record_upstream(const Snapshot& snapshot, const Place& leader);
  // Only a reading that begins from now on describes the service's data.
  void on_hook_ended() { after_hook_serial_ = asked_serial_ + 1; }
  void on_session_opened() { first_ttl_ends_.reset(); }
  // Call it before anything below, whenever an input has come.
  void advance(Instant now, const Placement& placement);

  // The role's entry with what this class adds.
  Entry entry() const;
  Rank position() const {
    return facts_.is_unread || is_outdated() ? std::nullopt : facts_.position;
  }
  // See Entry::is_outdated.
  bool is_outdated() const;
  // The highest position of its own last term, once it has read its position after the demotion or
  // the pause.
  Rank final_position() const;
  // Whether its last position is too far below the leader's. If the leader is behind its own
  // earlier position, its service has lost data.
  bool is_behind() const;
  // The same as of the last reading. A running leader's position moves on between two readings, so
  // only a new reading can show that this candidate has fallen behind.
  bool was_read_behind() const { return was_read_behind_; }
  // Whether a choice has needed a fresh position for a whole TTL, and there is none yet.
  bool is_reading_overdue() const { return is_reading_overdue_; }
  Instant answered_at() const { return answered_at_; }
  bool has_moved() const { return has_moved_; }
  // Whether the service has been promoted, and has not been told to follow anybody since.
  bool has_no_upstream() const { return facts_.upstreams == std::vector{context_.candidate}; }
  // Whether the position was read, or the reading has failed, after its own last term or pause.
  bool is_read_after_own_term() const { return facts_.read_after == memory_.own_term(); }
  // Whether this paused leader lacks data that it should have, as after a restart of its service or
  // after a promotion by hand.
  bool lacks_data() const;
  bool has_own_history() const { return facts_.provenance.is_own; }
  bool is_restored() const;

 private:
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
  void ask_for_position(Instant now);

  CandidateContext& context_;
  const CandidateMemory& memory_;
  const CandidateRole& role_;
  Entry facts_;              // without the fields that the role sets
  bool has_moved_ = false;   // it has reported two different positions
  bool has_loaded_ = false;  // its record, which an earlier process may have left
  bool was_read_behind_ = false;
  bool is_judged_ = false;  // was_read_behind_ is about the latest reading
  std::optional<Instant> first_ttl_ends_;
  // The last terms after which the service was found silent, and has then come back.
  TermId silent_after_ = 0;
  TermId back_after_ = 0;
  std::optional<Instant> stale_since_;  // nobody leads, and it has no fresh position
  bool is_reading_overdue_ = false;

  Rank leaders_at_reading_;   // the leader's position at this candidate's latest reading
  int readings_in_step_ = 0;  // in a row; each rose, and reached the leader's of the one before

  bool is_just_promoted_ = false;  // until the first reading after the promotion
  Rank highest_;                   // see Entry::highest_position
  // What the number has done in the candidate's own last term. One fall may be a loss of data, but
  // a number that falls again is no position.
  enum class Trend : std::uint8_t { constant, grows, has_fallen, erratic };
  Trend trend_ = Trend::constant;

  TermId to_read_after_ = 0;             // the term whose end calls for a reading
  std::uint64_t needed_serial_ = 0;      // the first request that was made after that end
  std::uint64_t after_hook_serial_ = 0;  // the first one after the last hook
  std::uint64_t asked_serial_ = 0;       // of the latest request
  std::uint64_t answered_serial_ = 0;
  Instant answered_at_{};
  Instant ask_again_at_{};
  // At the end of a pause. It is taken before the leader reads its own position, so the leader can
  // be below it only if that follower has data from elsewhere.
  Rank best_follower_{};
  bool was_awaited_ = false;  // by a demoted leader, as its successor
};

}  // namespace conclave::election
