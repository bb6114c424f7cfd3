#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "conclave/base/clock.h"
#include "conclave/mvcc/watch_hub.h"

namespace conclave::watch {

// Limits the time that lagging watchers spend reading history from the storage. A read is charged
// about twice its real duration, so reads use at most half of the thread's time. After an idle
// period, reads that cost up to kBurst may run without a pause.
class HistoryThrottle {
 public:
  bool allows_read(Instant now) const { return next_read_at_ <= now; }
  Instant next_read_at() const { return next_read_at_; }

  // Charges the storage reads that were needed for the delivery `taken`.
  void charge(const mvcc::WatchDelivery& taken, Instant now) {
    if (taken.revisions_read == 0) return;
    const auto revisions = static_cast<Duration::rep>(taken.revisions_read);
    const auto micros = static_cast<Duration::rep>(taken.bytes_read / kBytesPerMicrosecond);
    next_read_at_ = std::max(next_read_at_, now - kBurst) + revisions * kCostOfRevision +
                    std::chrono::microseconds(micros);
  }

 private:
  static constexpr Duration kCostOfRevision = std::chrono::microseconds(2);
  static constexpr std::uint64_t kBytesPerMicrosecond = 128;
  static constexpr Duration kBurst = std::chrono::milliseconds(4);

  Instant next_read_at_{};
};

}  // namespace conclave::watch
