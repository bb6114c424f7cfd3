#pragma once

#include <cstdint>
#include <variant>
#include <vector>

#include "conclave/session/turn/contender_keys.h"

namespace conclave::session {

// Saves requests when a lock is awaited or held only briefly. Instead of starting its own watches,
// the contender subscribes to ("follows") a watch that its session keeps open (kept_watches.h). The
// first few waiters subscribe to the whole queue, so they can take the lock without another read.
// The others subscribe to their predecessor's key, and then read the queue from their member's own
// copy, which saves the round trips to a quorum. ../README.md explains why late news is safe.
class FastPath {
 public:
  struct NeedsRead {};
  struct NeedsSerializableRead {};
  // The result of on_notice(): nothing to do, the queue must be read again, the updated list of
  // keys ahead of ours (Reads), or our own key is lost (KeyLoss).
  using Outcome = std::variant<std::monostate, NeedsRead, NeedsSerializableRead, Reads, KeyLoss>;

  FastPath(const TurnConfig& config, const ContenderKeys& keys, std::vector<ClaimAction>& actions)
      : config_(config), keys_(keys), actions_(actions) {}

  void start(Instant now);
  // Subscribes to events after `revision`. Returns false instead if the queue is too long.
  bool follow(const Predecessor& predecessor, std::int64_t revision);
  Outcome on_notice(Instant now, const WatchNotice& notice);
  // Whether the answer to a serializable read has come too late, or from a member that lags behind
  // the event that led to the read. False for any other read.
  bool is_stale(Instant now, std::int64_t revision) const;
  void on_granted(Instant now);
  void stop_following() { unfollow(State::not_following); }
  void turn_off() { unfollow(State::off); }

  bool is_on() const { return state_ != State::off; }
  bool was_granted_without_quorum() const { return state_ == State::granted_without_quorum; }
  bool reads_serializably() const { return state_ == State::reading_serializably; }
  Instant ends_at() const { return is_on() ? ends_at_ : Instant::max(); }

 private:
  enum class State : std::uint8_t {
    off,
    not_following,
    following_predecessor,
    following_queue,
    reading_serializably,
    granted_without_quorum,
  };

  bool is_following() const {
    return state_ == State::following_predecessor || state_ == State::following_queue;
  }
  void unfollow(State next);
  Outcome apply_queue_events(const std::vector<Event>& events);

  const TurnConfig& config_;
  const ContenderKeys& keys_;
  std::vector<ClaimAction>& actions_;
  State state_ = State::off;
  Instant ends_at_{};
  std::int64_t read_revision_ = 0;
  OpResult older_keys_ = GetResult();  // the keys ahead of ours; updated only in following_queue
};

}  // namespace conclave::session
