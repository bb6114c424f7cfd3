#pragma once

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>

#include "conclave/base/clock.h"

namespace conclave::replica {

// Decides whether a write that finds the log idle should wait for a second write, so that both
// share one disk sync and one round trip between the members.
//
// When a busy lock is released, two writes follow: the former holder queues again, and the new
// holder releases. Without a wait, the second write would have to wait for the first write's
// commit. So a write waits only right after a release, only if the last two releases deleted
// different keys, and only while such waits usually end in a shared commit.
class GroupCommit {
 public:
  // A write may start to wait within `window` after a release commits, and waits at most that long.
  explicit GroupCommit(Duration window) : window_(window) {}

  // Call this when the Raft leader accepts a transaction that deletes `key`.
  void note_release(std::string_view key) {
    if (key == last_released_) return;
    last_released_ = key;
    is_release_in_flight_ = true;
  }
  // Call this when all entries of the log are committed.
  void note_idle(Instant now) {
    if (std::exchange(is_release_in_flight_, false)) busy_until_ = now + window_;
  }

  // Returns true if a write that finds the log idle should wait. If so, call end_wait() afterwards.
  bool begin_wait(Instant now) {
    note_idle(now);
    if (now >= std::exchange(busy_until_, Instant::min())) return false;
    if (waits_to_skip_ > 0) {
      --waits_to_skip_;
      return false;
    }
    return true;
  }
  void end_wait(bool was_shared) {
    if (was_shared) {
      credit_ = std::min(credit_ + 1, kCreditMax);
      if (credit_ == kCreditMax) pause_ = kFirstPause;
    } else if (credit_ >= kCostOfLoneWait) {
      credit_ -= kCostOfLoneWait;
    } else {
      waits_to_skip_ = std::exchange(pause_, std::min(2 * pause_, kLongestPause));
    }
  }

 private:
  // A wait that no second write joins costs 4 credits, and a shared commit earns 1. So waiting
  // continues as long as four of five waits end in a shared commit.
  static constexpr int kCostOfLoneWait = 4;
  static constexpr int kCreditMax = 16;
  // When the credit runs out, this many waits are skipped. The number doubles each time.
  static constexpr int kFirstPause = 4;
  static constexpr int kLongestPause = 256;

  const Duration window_;
  std::string last_released_;
  bool is_release_in_flight_ = false;
  Instant busy_until_ = Instant::min();
  int credit_ = 0;
  int pause_ = kFirstPause;
  int waits_to_skip_ = 0;
};

}  // namespace conclave::replica
