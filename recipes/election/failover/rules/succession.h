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

// Pure functions that rank candidates, and build the transactions of a hand-over.

// A hand-over deletes the queue keys ahead of the successor's `key`, but must spare those of other
// clients, such as etcdctl. Returns the first such key that is in the way, or null.
const Place* obstacle_before(const Snapshot& snapshot, std::string_view key);

// Whether the candidate's data is known to have diverged from the leader's. That is so if the
// leader reset its replication offsets in `term`, and the candidate reports another history id.
bool is_of_other_history(const Term& term, const Entry& entry);
// Whether the candidate is the last promoted leader, or has synced with it by running its
// --on-follower hook. A candidate without that hook has nothing to sync, and always counts.
bool has_followed_last_term(const Memory& memory, const Entry& entry);
// Whether the candidate has synced with the last leader. While that leader is still in office, it
// is enough to have synced with the previous one, unless the switch to the new one has failed.
bool is_in_sync(const Memory& memory, const Entry& entry);

// Estimates the candidate's replication position. A follower that is keeping up publishes its
// position rarely, to save writes, so it is assumed to have reached the last leader's.
Rank likely_position(const Memory& memory, const Entry& entry);

// Orders candidates: the candidate with the greater Ranking leads.
struct Ranking {
  bool in_sync = true;
  Rank rank{};
  bool is_in_service = true;  // false if a rollout needs the host, or the service is a last resort
  bool is_idle = true;        // the --on-follower hook is not running

  static Ranking of(const Memory& memory, const Entry& entry);
  friend auto operator<=>(const Ranking&, const Ranking&) = default;
};
// Compares below the ranking of every candidate.
inline constexpr std::optional<Ranking> kAnyRanking;

// Returns the best waiting candidate that outranks `ranking` and could take over, or null. Of equal
// candidates, the one that is earlier in the queue wins.
const Place* better_than(const Snapshot& snapshot, const Memory& memory,
                         std::optional<Ranking> ranking);
// The best successor in the queue, or null. Skips hosts that a rollout is taking out of service.
const Place* successor_of_step_down(const Snapshot& snapshot, const Memory& memory);

// Asks the leader to hand over. The transaction fails if the leader or the successor has left the
// queue, or if another request was made since the snapshot.
Txn request_txn(const Keys& keys, const Snapshot& snapshot, const Place& successor, Signal request);

// Makes the successor first in the queue by deleting the keys ahead of it, about 100 per call.
// `signal` is stored to tell the successor that it was chosen, so that it does not give way in
// turn. If the store is full, pass nullopt: the hand-over request then stays and tells it that.
Txn giving_txn(const Keys& keys, const Snapshot& snapshot, const Place& successor,
               std::optional<Signal> signal);

// Decides when a candidate asks a working leader with a lower priority to hand over.
//
// With fixed priorities, the candidate asks at once: each takeover installs a higher priority, so
// they cannot go on for ever. Priorities that change could cause flapping. So such a priority must
// stay higher for a while, and only two such takeovers may happen in a row. That count restarts
// once a leader has been the better candidate for ten minutes.
class Preemption {
 public:
  static constexpr std::int64_t kRoundsMax = 2;
  static constexpr Duration kStablePeriod = std::chrono::minutes(10);

  // A priority that can change must exceed the leader's for `patience` before we ask to take over.
  explicit Preemption(Duration patience) : patience_(patience) {}

  // Returns the request to send now, if any. `key` is this candidate's key in the queue.
  std::optional<Signal> consider(Instant now, const Snapshot& snapshot, const std::string& key);
  Instant timer() const { return ask_at_; }

  void on_promoted(Instant now);
  // After a failed promotion, the candidate does not preempt until a later promotion succeeds.
  void on_failed_promotion() { barred_ = true; }
  // Doubles the wait before preempting again, after a health check or lease renewal ended our term.
  void on_term_lost(Instant now);

 private:
  Duration patience_;
  Backoff penalties_{std::chrono::seconds(2), kStablePeriod};
  Duration penalty_{};
  bool barred_ = false;
  std::optional<Instant> promoted_at_;
  std::string leader_;  // the key of the leader that the next three members refer to
  std::optional<Instant> lower_since_;
  std::optional<Instant> higher_since_;
  bool was_stable_ = false;
  Instant ask_at_ = Instant::max();
};

}  // namespace conclave::election
