#pragma once

#include <chrono>
#include <cstddef>

#include "conclave/base/clock.h"

namespace conclave::client {

// Decides when to send a connection's transactions on a stream (api/txn_stream.h). A command that
// takes one lock never opens a stream. If the server lacks the method, the client seldom retries.
class TxnStreamPolicy {
 public:
  // A stream ends after this long without a transaction, since gRPC pings while a call is open.
  static constexpr Duration kIdleLife = std::chrono::seconds(1);
  static constexpr Duration kPauseAfterRefusal = std::chrono::minutes(10);
  static constexpr int kBusyCalls = 4;
  // A gateway treats a stream as one request, and cuts it off at a size (nginx: 1 MiB), at an age
  // or on a reload. That would leave an outcome unknown, so the client replaces the stream earlier.
  static constexpr std::size_t kStreamBytes = 256 << 10;
  static constexpr Duration kStreamLife = std::chrono::seconds(3);

  // Records a transaction. Returns whether to keep a stream open for later transactions.
  bool note_call(Instant now) {
    calls_ = now < idle_at_ ? calls_ + (calls_ < kBusyCalls ? 1 : 0) : 1;
    idle_at_ = now + kIdleLife;
    return calls_ == kBusyCalls && now >= refused_until_;
  }
  void note_open(Instant now) {
    used_up_at_ = now + kStreamLife;
    sent_bytes_ = 0;
  }
  void note_sent(std::size_t bytes) { sent_bytes_ += bytes; }
  bool is_used_up(Instant now) const { return now >= used_up_at_ || sent_bytes_ >= kStreamBytes; }
  // A stream has ended, before or after the server's first message.
  void note_end(Instant now, bool was_served) {
    calls_ = 0;
    if (!was_served) refused_until_ = now + kPauseAfterRefusal;
  }
  Instant idle_at() const { return idle_at_; }

 private:
  int calls_ = 0;  // in a row, without an idle time between them
  Instant idle_at_ = Instant::min();
  Instant refused_until_ = Instant::min();
  Instant used_up_at_ = Instant::min();
  std::size_t sent_bytes_ = 0;
};

}  // namespace conclave::client
