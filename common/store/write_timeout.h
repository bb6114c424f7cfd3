#pragma once

#include <algorithm>
#include <chrono>

#include "conclave/base/clock.h"

namespace conclave {

// Learns how long a write should wait for its response, much as TCP learns its retransmission
// timeout. On a healthy cluster the value is milliseconds, so recipes keep their short timeouts and
// leave a frozen member quickly. On a slow cluster the value exceeds those timeouts.
class WriteTimeout {
 public:
  // The next write may wait for three disk syncs: a running sync, its own, and a follower's. So it
  // can take three times as long as a write that found the disks idle.
  void note_answer(Instant sent_at, Instant now) {
    answered_sent_at_ = std::max(answered_sent_at_, sent_at);
    set(std::max(3 * (now - sent_at), length(now) / 2), now);
  }
  // A timeout can mean a frozen member or a slow cluster. So the next attempt goes to another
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
