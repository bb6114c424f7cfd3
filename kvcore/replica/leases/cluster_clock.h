#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "conclave/base/clock.h"

namespace conclave::replica {

// The cluster's time, by which leases expire. Every log entry carries it as a timestamp, and it
// runs only while there is a leader.
//
// A new leader goes on from the last timestamp in its log, and adds the monotonic time for which it
// has led. So a lease keeps the time that it had left when the last leader died. A stall that is
// longer than an election timeout (the process was stopped, the machine slept) does not count in
// full: another member may have led meanwhile, and a lease must never expire early.
//
// Time that a deposed leader counted after that timestamp is lost: the next leader may not have
// known it, and may have renewed leases from an earlier time.
//
// Caveat: the clock lags by the time spent without a leader. It never runs ahead.
class ClusterClock {
 public:
  explicit ClusterClock(Duration stall_limit) : stall_limit_(stall_limit) {}

  // An entry with this timestamp was applied or found in the log.
  void observe(std::int64_t timestamp_ms) {
    time_ns_ = std::max(time_ns_, timestamp_ms * kNsPerMs);
  }

  // `since_ms`: the last timestamp in the log, or a later time that the leader of that entry is
  // known to have reached.
  void start_leading(std::int64_t since_ms, Instant now) {
    leading_ = true;
    last_seen_ = now;
    time_ns_ = since_ms * kNsPerMs;
  }
  void stop_leading() { leading_ = false; }

  // Adds the time since the last call. Called at least once a tick, so that only a stall makes the
  // difference large.
  void advance(Instant now) {
    if (!leading_ || now <= last_seen_) return;
    time_ns_ += std::min(now - last_seen_, stall_limit_).count();
    last_seen_ = now;
  }

  std::int64_t now_ms() const { return time_ns_ / kNsPerMs; }

  // For followers: an estimate of the leader's time, for display. Nothing is decided by it.
  void note_observed(Instant now) { observed_ = now; }
  std::int64_t estimate_ms(Instant now) const {
    if (leading_ || observed_ == Instant{} || now <= observed_) return now_ms();
    return (time_ns_ + (now - observed_).count()) / kNsPerMs;
  }

 private:
  static constexpr std::int64_t kNsPerMs = 1000000;

  const Duration stall_limit_;
  bool leading_ = false;
  Instant last_seen_{};
  Instant observed_{};
  std::int64_t time_ns_ = 0;
};

}  // namespace conclave::replica
