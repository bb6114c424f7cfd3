#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "conclave/base/clock.h"
#include "conclave/failover/failsafe/promise_keeper.h"
#include "conclave/failover/rules/reason.h"
#include "conclave/failover/stored/entries.h"

namespace conclave::election {

struct Verdict {
  enum class Kind : std::uint8_t {
    stay_out,  // do not join the queue, or leave it
    wait,      // stay in the queue
    pass,      // give way to the candidate `other`
    lead,
  };
  Kind kind = Kind::wait;
  Reason reason = Reason::none;
  std::string other{};             // the name of the candidate that `reason` refers to, if any
  Instant until = Instant::max();  // when a wait ends, even if nothing else changes

  std::string sentence() const { return sentence_of(reason, other); }
  friend bool operator==(const Verdict&, const Verdict&) = default;
};

struct Situation {
  enum class Stage : std::uint8_t {
    campaigning,  // the candidate is not first in the queue, or already leads
    choosing,     // the candidate's key has become the first in the queue
    chosen,       // the candidate may lead, and waits until its term is stored
    resuming,     // the term continues after --resume or a cancelled hand-over
  };

  // The state of the election. `snapshot` is null while the election is being read again.
  const Snapshot* snapshot;
  const History& history;
  const std::map<std::string, Entry>& records;

  // The state of this candidate. `own.reason` says whether its service can lead.
  const Entry& own;
  Stage stage = Stage::campaigning;
  std::string queue_key{};  // empty if the candidate is not in the queue
  TermId own_term = 0;
  bool is_kept_by_pause = false;
  // A hand-over is requested, and this candidate's service does not have to be demoted first.
  bool is_asked_to_pass = false;
  bool is_behind = false;           // the candidate exceeds its maximum lag
  bool is_reading_overdue = false;  // a failover has waited a TTL for our replication position
  bool position_moves = false;      // the service's replication position has been seen to change
  Rank position_at_promotion{};     // empty if this process has not promoted the service
  Clearance clearance{};
  // The previous verdict, if it was `stay_out`. decide() repeats it while `snapshot` is null.
  std::optional<Verdict> last_objection{};

  Instant now{};
  Instant vacant_since{};  // when the candidate first saw, in this session, that nobody leads
  Instant has_turn_since{};
  Instant recovered_at{};  // when the service first became healthy again in this failover
  Instant answered_at{};   // when the last attempt to read the position finished
  Duration ttl = std::chrono::seconds(10);
};

// Decides who leads next, from one candidate's point of view. It does no I/O. See ../README.md.
Verdict decide(const Situation& at);

// Whether the candidate with `queue_key` must leave the queue, so that it is not promoted while an
// operator has paused failover. Followers may stay in the queue as long as another candidate leads.
bool is_held_by_pause(const Snapshot& snapshot, const History& history,
                      const std::string& queue_key);
// Whether the candidate's replication position is recent enough for an election. It must be from
// after the last hook and, if nobody leads, after the last term. Always true without --max-lag.
bool has_fresh_position(const History& history, const Entry& entry);
// Whether the candidate should keep waiting, because a possibly better one is loading its data.
bool awaits_loading(const Snapshot& snapshot, const History& history, const Entry& own);
// Whether the last leader has been demoted, and every known candidate is running and has seen that
// term end. No former leader can then still be active, even if the store was wiped.
bool has_everybody_reported(const Snapshot& snapshot, const History& history,
                            const std::map<std::string, Entry>& records);
// The candidate to which `own`, the first in the queue, should give way. Null if there is none.
const Place* better_in_queue(const Snapshot& snapshot, const History& history, const Entry& own);

}  // namespace conclave::election
