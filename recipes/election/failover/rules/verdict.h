#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "conclave/base/clock.h"
#include "conclave/election/failover/failsafe/promise_keeper.h"
#include "conclave/election/failover/rules/reason.h"
#include "conclave/election/failover/stored/entries.h"

namespace conclave::election {

// What a candidate is to do, and why.
struct Verdict {
  enum class Kind : std::uint8_t {
    stay_out,  // of the queue
    wait,      // in the queue
    pass,      // the turn to `other`
    lead,
  };
  Kind kind = Kind::wait;
  Reason reason = Reason::none;
  std::string other{};             // the value of the candidate that the reason is about
  Instant until = Instant::max();  // when a wait ends, even if nothing else changes

  std::string sentence() const { return sentence_of(reason, other); }
  friend bool operator==(const Verdict&, const Verdict&) = default;
};

// All that a verdict depends on.
struct Situation {
  enum class Stage : std::uint8_t {
    campaigning,  // it does not have the turn, or is past the choice
    choosing,     // its key has become the first in the queue
    chosen,       // it has got the verdict to lead, and waits until its term is stored
    resuming,     // its term goes on after a pause or a cancelled hand-over
  };

  // The election. `snapshot` is null while the candidate reads the election anew.
  const Snapshot* snapshot;
  const Memory& memory;
  const std::map<std::string, Entry>& records;

  // The candidate. `own.reason` says whether its service can lead.
  const Entry& own;
  Stage stage = Stage::campaigning;
  std::string queue_key{};  // empty: it is not in the queue
  TermId own_term = 0;
  bool is_kept_by_pause = false;
  bool is_asked_to_pass = false;    // by a request for a hand-over that it can meet without a term
  bool is_behind = false;           // by more than its maximum lag
  bool is_reading_overdue = false;  // it has lacked a fresh position for a TTL
  bool position_moves = false;      // it has reported two different positions
  Clearance clearance{};            // of the failsafe mode
  // The verdict to stay out that the last snapshot has led to. It holds until the next snapshot.
  std::optional<Verdict> last_objection{};

  Instant now{};
  Instant vacant_since{};  // when the candidate found that nobody leads, in its present session
  Instant has_turn_since{};
  Instant answered_at{};  // when a reading of its position has last succeeded or failed
  Duration ttl = std::chrono::seconds(10);
};

// Decides who leads next, from one candidate's point of view. Pure. README.md in the folder above
// explains the words and the rules that a change must keep.
Verdict decide(const Situation& situation);

// The questions below are part of decide(), and the candidate needs their answers elsewhere too.

// Whether a pause keeps the candidate with that key from leading. While another candidate leads,
// the others keep their places.
bool is_held_by_pause(const Snapshot& snapshot, const Memory& memory, const std::string& queue_key);
// Whether the position was read after the last term and the last hook had ended, or need not be.
bool has_fresh_position(const Memory& memory, const Entry& entry);
// Whether the candidate's first TTL begins anew, because a candidate that may be better is still
// loading its data.
bool awaits_loading(const Snapshot& snapshot, const Memory& memory, const Entry& own);
// Whether the last leader has been demoted, and every remembered candidate is running and knows
// that.
// No former leader can then be at work, even if the store was wiped.
bool has_everybody_reported(const Snapshot& snapshot, const Memory& memory,
                            const std::map<std::string, Entry>& records);
// The candidate to which the first in the queue, whose entry is `own`, passes the turn. Null: none.
const Place* better_in_queue(const Snapshot& snapshot, const Memory& memory, const Entry& own);

}  // namespace conclave::election
