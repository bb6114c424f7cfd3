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

// Returns the first client such as etcdctl that prevents a hand-over to `key`, or null. Such a
// client cannot be displaced, so it is an obstacle if it leads or is ahead of `key`.
const Place* obstacle_before(const Snapshot& snapshot, std::string_view key);

// Whether the candidate's data is known to have diverged from that of the leader of `term`: the
// leader's position numbering has restarted, and the candidate reports a different history id.
bool is_of_other_history(const Term& term, const Entry& entry);
// Whether the candidate is the last promoted leader, has synced with that leader, or has no
// --on-follower hook.
bool has_followed_last_term(const Memory& memory, const Entry& entry);
// Like has_followed_last_term(), but while the last term is running, it is enough to have followed
// the previous leader, unless the candidate's --on-follower hook has failed since.
bool is_in_sync(const Memory& memory, const Entry& entry);

// Estimates the candidate's position. A follower with `keeps_up` rarely publishes its position, so
// it is assumed to have reached the last leader's.
Rank likely_position(const Memory& memory, const Entry& entry);

// Orders candidates: the candidate with the greater Ranking leads.
struct Ranking {
  bool in_sync = true;
  Rank rank{};
  bool is_in_service = true;  // the host is not drained, and `is_last_resort` is not set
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
// The best waiting candidate whose host is not drained, or null.
const Place* successor_of_step_down(const Snapshot& snapshot, const Memory& memory);

// Asks the leader to hand over. The transaction fails if the leader or the successor has left the
// queue, or if another request was made since the snapshot.
Txn request_txn(const Keys& keys, const Snapshot& snapshot, const Place& successor, Signal request);

// Moves the successor to the front by deleting all keys ahead of it. More than 100 keys need
// repeated transactions. `signal` is written to Keys::given, so that the successor does not give
// way in turn. If the store is full, pass nullopt; the request key then stays and has that effect.
Txn giving_txn(const Keys& keys, const Snapshot& snapshot, const Place& successor,
               std::optional<Signal> signal);

// Decides when a candidate asks a working leader with a lower priority to hand over.
//
// With fixed priorities, the candidate asks at once. Each such preemption raises the leader's
// priority, so there cannot be a loop. A changing priority must stay higher for a while, and may
// displace only two leaders in a row. That count restarts once a leader has been the better
// candidate for ten minutes.
class Preemption {
 public:
  static constexpr std::int64_t kRoundsMax = 2;
  static constexpr Duration kStablePeriod = std::chrono::minutes(10);

  // `patience` is how long a changing priority must exceed the leader's before it preempts.
  explicit Preemption(Duration patience) : patience_(patience) {}

  // Returns the request to send now, if any. `key` is this candidate's key in the queue.
  std::optional<Signal> consider(Instant now, const Snapshot& snapshot, const std::string& key);
  Instant timer() const { return ask_at_; }

  void on_promoted(Instant now);
  // After a failed promotion, the candidate does not preempt until it has been promoted
  // successfully.
  void on_failed_promotion() { barred_ = true; }
  // Doubles the delay before preempting. Call this if a failed check or renewal has ended a term.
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
