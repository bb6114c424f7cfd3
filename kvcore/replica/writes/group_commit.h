#pragma once

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>

#include "conclave/base/clock.h"

namespace conclave::replica {

// Decides whether a write that finds the log idle waits for a second one, to share its sync and its
// round between the members.
//
// When a busy lock is released, two clients write next: the former holder queues again, and the new
// one releases. Whichever comes first would otherwise have a commit to itself, for which the other
// has to wait. So a write waits only right after a release, only if the last two releases were of
// different keys, and only while such waits end in a shared commit. In a quiet store nothing waits.
class GroupCommit {
 public:
  // `window`: how long after a release's commit a write may begin to wait, and for how long.
  explicit GroupCommit(Duration window) : window_(window) {}

  // The leader has taken a transaction that deletes `key`.
  void note_release(std::string_view key) {
    if (key == last_released_) return;
    last_released_ = key;
    is_release_under_way_ = true;
  }
  // All entries of the log are committed.
  void note_idle(Instant now) {
    if (std::exchange(is_release_under_way_, false)) busy_until_ = now + window_;
  }

  // For a write that finds the log idle. If it is to wait, end_wait() must follow.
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
  // So waits go on while four of five end in a shared commit.
  static constexpr int kCostOfLoneWait = 4;
  static constexpr int kCreditMax = 16;
  // In chances that are skipped.
  static constexpr int kFirstPause = 4;
  static constexpr int kLongestPause = 256;

  const Duration window_;
  std::string last_released_;
  bool is_release_under_way_ = false;
  Instant busy_until_ = Instant::min();
  int credit_ = 0;
  int pause_ = kFirstPause;
  int waits_to_skip_ = 0;
};

}  // namespace conclave::replica
