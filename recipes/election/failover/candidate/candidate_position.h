#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "conclave/election/failover/candidate/candidate_context.h"
#include "conclave/election/failover/candidate/candidate_memory.h"
#include "conclave/election/failover/candidate/candidate_role.h"

namespace conclave::election {

// Tracks the service's data: its position, when that was read, and which leaders the service has
// followed. This class asks the service for its position whenever decide() (rules/verdict.h) needs
// a fresh one. It sends nothing to the store.
class CandidatePosition {
 public:
  // What this class needs to know from CandidatePlace.
  struct Placement {
    std::string queue_key{};  // empty: the candidate is not in the queue
    bool catches_up = false;  // the demoted leader waits for its successor to catch up
    Instant may_enter_at{};   // the earliest time to rejoin the queue
    Instant deadline = Instant::max();
  };

  CandidatePosition(CandidateContext& context, const CandidateMemory& memory,
                    const CandidateRole& role);

  void on_position(Instant now, Rank position, std::uint64_t serial, Provenance provenance);
  void on_following(TermId term, bool succeeded);
  void on_promoted();
  // Notes that the service is about to follow `leader`. Returns true once that fact is stored.
  bool record_upstream(const Snapshot& snapshot, const Place& leader);
  // A hook may have changed the data, so only readings that begin after this call count.
  void on_hook_ended() { after_hook_serial_ = asked_serial_ + 1; }
  void on_session_opened() { first_ttl_ends_.reset(); }
  // Call this after every input, before any of the queries below.
  void advance(Instant now, const Placement& placement);

  // CandidateRole::entry(), with the fields about the service's data added.
  Entry entry() const;
  Rank position() const {
    return facts_.reading.is_missing || is_outdated() ? std::nullopt : facts_.position;
  }
  bool is_outdated() const;
  // The highest position of this candidate's last term. Empty until the position has been read
  // after the demotion, or at the end of the pause.
  Rank final_position() const;
  // Whether the candidate exceeds its maximum lag. A leader does so if its service has lost data.
  bool is_behind() const;
  // is_behind() at the time of the last reading. The leader's position keeps growing between two
  // readings, so only a new reading can show that this candidate has really fallen behind.
  bool was_read_behind() const { return was_read_behind_; }
  // Whether the election has been waiting a whole TTL for this candidate's fresh position.
  bool is_reading_overdue() const { return is_reading_overdue_; }
  Instant answered_at() const { return answered_at_; }
  bool has_moved() const { return has_moved_; }
  // Whether the service has been promoted, and has not been told to follow anybody since.
  bool has_no_upstream() const { return facts_.upstreams == std::vector{context_.candidate}; }
  // Whether a reading has finished, even with an error, since this candidate's last term or pause.
  bool is_read_after_own_term() const { return facts_.reading.after_term == memory_.own_term(); }
  // Whether this paused leader lacks data, for example because its service was restarted or a
  // follower was promoted by hand.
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
  Entry facts_;  // without the fields that CandidateRole sets
  bool has_follow_failed_ = false;
  bool has_moved_ = false;   // the service has reported two different positions
  bool has_loaded_ = false;  // an earlier process's record has been looked for
  bool was_read_behind_ = false;
  bool is_lag_checked_ = false;  // `was_read_behind_` reflects the latest reading
  std::optional<Instant> first_ttl_ends_;
  // The last terms after whose end the service fell silent, and after whose end it recovered.
  TermId silent_after_ = 0;
  TermId back_after_ = 0;
  std::optional<Instant> stale_since_;  // since when a failover has lacked this fresh position
  bool is_reading_overdue_ = false;

  Rank leaders_at_reading_;   // the leader's position at this candidate's latest reading
  int readings_in_step_ = 0;  // consecutive readings that reached the leader's previous position

  bool is_just_promoted_ = false;  // until the first reading after the promotion
  Rank highest_;                   // see Entry::highest_position
  // How the position has changed in this candidate's last term. One fall may be a loss of data, but
  // a number that falls twice is not a replication offset.
  enum class Trend : std::uint8_t { constant, grows, has_fallen, erratic };
  Trend trend_ = Trend::constant;

  TermId to_read_after_ = 0;             // the position must be read again after this term's end
  std::uint64_t needed_serial_ = 0;      // the first ReadPosition after that term's end
  std::uint64_t after_hook_serial_ = 0;  // the first ReadPosition after the last hook
  std::uint64_t asked_serial_ = 0;       // the latest ReadPosition
  std::uint64_t answered_serial_ = 0;
  Instant answered_at_{};
  Instant ask_again_at_{};
  // The highest position of any follower when a pause ends. It is noted before the leader reads its
  // own position, so the leader can be lower only if that follower got data from elsewhere.
  Rank best_follower_{};
  bool was_awaited_ = false;  // a demoted leader was waiting for this candidate to catch up
};

}  // namespace conclave::election
