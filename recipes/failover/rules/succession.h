#pragma once

#include <chrono>
#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "conclave/base/backoff.h"
#include "conclave/base/clock.h"
#include "conclave/failover/stored/entries.h"

namespace conclave::election {

// A hand-over deletes the queue keys ahead of the successor's `key`, but must not delete the keys
// of other clients, such as etcdctl. Returns the first of their keys ahead of `key`, or null.
const Place* obstacle_before(const Snapshot& snapshot, std::string_view key);

// Whether the candidate is the last promoted leader, or has synced with it by running its
// --on-follower hook. Always true for a candidate without the hook.
bool has_followed_last_term(const History& history, const Entry& entry);
// Whether the candidate has synced with the most recently promoted leader. During that leader's
// term, having synced with the previous leader is enough. The exception ends if the candidate tries
// to follow the new leader and fails.
bool is_in_sync(const History& history, const Entry& entry);

// Estimates the candidate's replication position. A follower that is keeping up publishes its
// position rarely, to save writes, so assume that it is at the last leader's position.
Rank likely_position(const History& history, const Entry& entry);

// Orders candidates: the candidate with the greater Ranking leads.
struct Ranking {
  bool in_sync = true;
  Rank rank{};
  // False if a rollout is taking the host out of service, or if the service has asked to lead only
  // as a last resort.
  bool is_in_service = true;
  bool is_idle = true;  // the --on-follower hook is not running
  // The replay lag with a minus sign, so that the candidate with less to replay is greater.
  std::int64_t negated_replay_lag = 0;

  static Ranking of(const History& history, const Entry& entry);
  friend auto operator<=>(const Ranking&, const Ranking&) = default;
};
// Compares below the ranking of every candidate.
inline constexpr std::optional<Ranking> kAnyRanking;

// Returns the best waiting candidate that outranks `ranking` and could take over, or null. Of equal
// candidates, the one that is earlier in the queue wins.
const Place* better_than(const Snapshot& snapshot, const History& history,
                         std::optional<Ranking> ranking);
// The successor in the queue that has applied the most data, or null. Skips hosts that a rollout is
// taking out of service.
const Place* successor_of_step_down(const Snapshot& snapshot, const History& history);

// Asks the leader to hand over. The transaction fails if the leader or the successor has left the
// queue, or if another request was made since the snapshot.
Txn request_txn(const Keys& keys, const Snapshot& snapshot, const Place& successor, Signal request);

// Makes the successor first in the queue by deleting the keys ahead of it. One transaction deletes
// about 100 keys, so a longer queue needs several. The last transaction stores `signal`, which
// tells the successor that it was chosen and must not give way to another candidate. If the store
// is full, pass nullopt: the hand-over request is then kept, and serves as that message.
Txn giving_txn(const Keys& keys, const Snapshot& snapshot, const Place& successor,
               std::optional<Signal> signal);

// Decides when a candidate asks a working leader with a lower priority to hand over.
//
// With fixed priorities, the candidate asks at once: each takeover installs a higher priority, so
// takeovers cannot go on for ever. Priorities that change could cause flapping. So a changing
// priority must stay above the leader's for a while, and can cause only two takeovers in a row.
// That count restarts once a leader has been the better candidate for ten minutes.
class Preemption {
 public:
  static constexpr std::int64_t kRoundsMax = 2;
  static constexpr Duration kStablePeriod = std::chrono::minutes(10);

  // A priority that can change must exceed the leader's for `timeout` before we ask to take over.
  explicit Preemption(Duration timeout) : patience_(timeout) {}

  // Returns the request to send now, if any. `key` is this candidate's key in the queue.
  std::optional<Signal> consider(Instant now, const Snapshot& snapshot, const std::string& key);
  Instant timer() const { return ask_at_; }

  void on_promoted(Instant now);
  // After a failed promotion, the candidate does not preempt until a later promotion succeeds.
  void on_failed_promotion() { barred_ = true; }
  // Call this when our term has ended because of a failed health check or a late lease renewal.
  // Each call doubles the time that this candidate waits before it asks to take over again.
  void on_term_lost(Instant now);

 private:
  Duration patience_;
  Backoff penalties_{std::chrono::seconds(2), kStablePeriod};
  Duration penalty_{};
  bool barred_ = false;
  std::optional<Instant> promoted_at_;
  // The key of the leader whose priority was last compared with ours. A new leader resets the next
  // three members.
  std::string leader_;
  std::optional<Instant> lower_since_;
  std::optional<Instant> higher_since_;
  bool was_stable_ = false;
  Instant ask_at_ = Instant::max();
};

}  // namespace conclave::election
