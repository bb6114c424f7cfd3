#pragma once

#include <cstdint>
#include <variant>
#include <vector>

#include "conclave/session/turn/contender_keys.h"

namespace conclave::session {

// Saves requests when a lock is awaited or held only briefly. The contender starts no watches, but
// subscribes to ("follows") a watch that its session keeps open (kept_watches.h). The first few
// waiters follow the whole queue, so they can take the lock without another read. Other waiters
// follow only the key ahead. When that key is deleted, they do a serializable read of the queue,
// which needs no quorum. ../README.md explains why delayed events are safe.
class FastPath {
 public:
  struct NeedsRead {};
  struct NeedsSerializableRead {};
  // The result of on_notice(). `Reads` has the updated list of keys ahead of ours. `KeyLoss` means
  // that our own key is lost. `monostate` means that there is nothing to do.
  using Outcome = std::variant<std::monostate, NeedsRead, NeedsSerializableRead, Reads, KeyLoss>;

  FastPath(const TurnConfig& config, const ContenderKeys& keys, std::vector<ClaimAction>& actions)
      : config_(config), keys_(keys), actions_(actions) {}

  void start(Instant now);
  // Subscribes to the events after `revision`. Does nothing and returns false if the queue is huge.
  bool follow(const Predecessor& predecessor, std::int64_t revision);
  Outcome on_notice(Instant now, const WatchNotice& notice);
  // Returns true if we sent a serializable read and must discard its answer. That happens if the
  // fast path has timed out, or if the answer is older than the event that triggered the read.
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
