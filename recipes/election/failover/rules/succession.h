#pragma once

#include <chrono>
#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "conclave/base/backoff.h"
#include "conclave/base/clock.h"
#include "conclave/election/failover/stored/entries.h"

namespace conclave::election {

// The order of candidates, and the transactions that give one of them the turn. Pure.

// The first foreign candidate ahead of `key`, or `key` itself if that is a foreign head. Null:
// there is none, so the turn can be given to `key`.
const Place* obstacle_before(const Snapshot& snapshot, std::string_view key);

// Whether the leader of that term has counted anew, and the candidate's position is known to be of
// another history.
bool is_of_other_history(const Term& term, const Entry& entry);
// Whether the candidate has led or followed in the last term that was promoted, or has no need to.
bool has_followed_last_term(const Memory& memory, const Entry& entry);
// As has_followed_last_term(), but a candidate that followed the term before stays in sync while
// the last term runs, until its follow hook fails.
bool is_in_sync(const Memory& memory, const Entry& entry);

// The entry's position, or the last leader's if the candidate was keeping up with that one.
Rank likely_position(const Memory& memory, const Entry& entry);

// The order of candidates. The greater one leads.
struct Ranking {
  bool in_sync = true;
  Rank rank{};
  bool is_in_service = true;  // its machine is not drained, and it is no last resort
  bool is_idle = true;        // its follow hook is not running

  static Ranking of(const Memory& memory, const Entry& entry);
  friend auto operator<=>(const Ranking&, const Ranking&) = default;
};
// Below the ranking of every candidate.
inline constexpr std::optional<Ranking> kAnyRanking;

// The best waiter above `ranking` that can be given the turn; of equals the first. Null: none.
const Place* better_than(const Snapshot& snapshot, const Memory& memory,
                         std::optional<Ranking> ranking);
// The waiter to which a leader steps down: the best whose machine is in service. Null: none.
const Place* successor_of_step_down(const Snapshot& snapshot, const Memory& memory);

// Asks the head to hand over, if it still leads, the successor is still queued, and no other
// request has come since the snapshot.
Txn request_txn(const Keys& keys, const Snapshot& snapshot, const Place& successor, Signal request);

// The head's transaction that deletes its key and all others ahead of the successor's. With very
// many ahead it deletes only some of those, and has to be made again. `signal` tells the successor
// that it keeps the turn; a full store takes none, and the request then stays in its place.
Txn giving_txn(const Keys& keys, const Snapshot& snapshot, const Place& successor,
               std::optional<Signal> signal);

// Decides when a candidate asks a working leader of a lower rank for the turn.
//
// Between fixed ranks it asks at once: each such change raises the leader's rank, so they come to
// an end. A rank that changes must have been the higher one for a while, and only two leaders in a
// row are displaced that way; the count begins anew when a leader has been the better one for ten
// minutes.
class Preemption {
 public:
  static constexpr std::int64_t kRoundsMax = 2;
  static constexpr Duration kCalm = std::chrono::minutes(10);

  // `patience`: how long a changing rank must have been the higher one.
  explicit Preemption(Duration patience) : patience_(patience) {}

  // The request to make now, if any. `key`: this candidate's in the queue.
  std::optional<Signal> consider(Instant now, const Snapshot& snapshot, const std::string& key);
  Instant timer() const { return ask_at_; }

  void on_promoted(Instant now);
  // It asks no more until a promotion has succeeded.
  void on_failed_promotion() { barred_ = true; }
  // It has lost a term by its own weakness, and waits twice as long each time before it asks again.
  void on_broken_term(Instant now);

 private:
  Duration patience_;
  Backoff penalties_{std::chrono::seconds(2), kCalm};
  Duration penalty_{};
  bool barred_ = false;
  std::optional<Instant> promoted_at_;
  std::string leader_;  // the key that the following are about
  std::optional<Instant> lower_since_;
  std::optional<Instant> higher_since_;
  bool was_calm_ = false;
  Instant ask_at_ = Instant::max();
};

}  // namespace conclave::election
