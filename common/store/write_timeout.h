#pragma once

#include <algorithm>
#include <chrono>

#include "conclave/base/clock.h"

namespace conclave {

// Learns how long an attempt to write has to wait for its answer, much as TCP learns its
// retransmission timeout. A healthy cluster keeps the value at milliseconds, so the short limits
// with which recipes leave a frozen member stay in force. A slow cluster raises it above them.
class WriteTimeout {
 public:
  // The next write may have to wait for a sync that has just begun, for its own, and for a
  // follower's. So it can take three times as long as one that found the disks idle.
  void note_answer(Instant sent_at, Instant now) {
    answered_sent_at_ = std::max(answered_sent_at_, sent_at);
    set(std::max(3 * (now - sent_at), length(now) / 2), now);
  }
  // Silence does not tell a frozen member from a slow cluster. The next attempt goes to another
  // member, and gets twice the time.
  void note_timeout(Instant sent_at, Instant now) {
    if (sent_at < answered_sent_at_) return;  // a later write has shown that the cluster works
    set(std::max(2 * (now - sent_at), length(now)), now);
  }

  Duration length(Instant now) const { return now < known_until_ ? length_ : Duration::zero(); }

 private:
  // A member itself gives a write up after 5 s and two election timeouts, 7 s by default.
  static constexpr Duration kLongest = std::chrono::seconds(15);
  static constexpr Duration kMemory = std::chrono::minutes(1);

  void set(Duration length, Instant now) {
    length_ = std::min(length, kLongest);
    known_until_ = now + kMemory;
  }

  Duration length_{};
  Instant known_until_ = Instant::min();
  Instant answered_sent_at_ = Instant::min();  // of the newest write that was answered
};

}  // namespace conclave
