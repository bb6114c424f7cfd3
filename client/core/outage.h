#pragma once

#include <algorithm>
#include <chrono>
#include <optional>

#include "conclave/base/backoff.h"
#include "conclave/base/clock.h"
#include "conclave/base/random.h"

namespace conclave::client {

// Measures how long a series of failures has lasted, so that a client makes fewer connections
// during a long outage.
class Outage {
 public:
  // Two failures that are more than `gap` apart belong to different outages.
  explicit Outage(Duration gap) : gap_(gap) {}

  void note_failure(Instant now) {
    if (!is_ongoing(now)) began_ = now;
    failed_at_ = now;
  }
  void end() { failed_at_.reset(); }
  bool is_ongoing(Instant now) const { return failed_at_ && now - *failed_at_ <= gap_; }
  Duration length(Instant now) const { return is_ongoing(now) ? now - began_ : Duration::zero(); }

  // The pause before the next attempt: zero at first, then up to an eighth of the outage's length.
  Duration pause(Instant now, Random& random) const {
    if (!is_ongoing(now)) return Duration::zero();
    const Duration most = std::min((now - began_ - kShortOutage) / 8, kLongestPause);
    return most > Duration::zero() ? Backoff(most, most).next(random) : Duration::zero();
  }

 private:
  // No pause during this time: a session with the usual TTL survives only if it renews right away.
  static constexpr Duration kShortOutage = std::chrono::seconds(5);
  static constexpr Duration kLongestPause = std::chrono::seconds(2);

  Duration gap_;
  Instant began_{};
  std::optional<Instant> failed_at_;  // of the last failure
};

}  // namespace conclave::client
