#pragma once

#include <chrono>
#include <string>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"

namespace conclave::render {

// Decides whether `render` is stuck: its rounds have failed for 15 s, or one has run for 30 s.
// A failure that the first two retries cure does not count. Pure.
class Progress {
 public:
  void begin_round(Instant now) {
    if (failure_.empty()) stuck_at_ = now + std::chrono::seconds(30);
  }
  void end_round(Instant now, const Result<void>& outcome) {
    if (outcome) stuck_at_ = Instant::max();
    if (!outcome && failure_.empty() && now < stuck_at_) stuck_at_ = now + std::chrono::seconds(15);
    failure_ = outcome ? "" : outcome.error().message;
  }
  // Empty if it is not stuck.
  std::string why_stuck(Instant now) const {
    if (now < stuck_at_) return {};
    return failure_.empty() ? "a check, --exec or the write does not end" : failure_;
  }

 private:
  Instant stuck_at_ = Instant::max();
  std::string failure_;  // of the last round
};

}  // namespace conclave::render
