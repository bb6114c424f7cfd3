#pragma once

#include <chrono>
#include <string>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"

namespace conclave::render {

// Decides whether `render` is stuck: its rounds have been failing for 15 s, or one round has run
// for 30 s. The 15 s leave time for two retries of a failed round. The class is pure.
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
  // Returns the reason why `render` is stuck, or an empty string if it is not stuck.
  std::string why_stuck(Instant now) const {
    if (now < stuck_at_) return {};
    return failure_.empty() ? "a check, --exec or the write does not end" : failure_;
  }

 private:
  Instant stuck_at_ = Instant::max();
  std::string failure_;  // the last round's error, or empty
};

}  // namespace conclave::render
