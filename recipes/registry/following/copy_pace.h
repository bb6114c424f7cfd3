#pragma once

#include <algorithm>
#include <chrono>

#include "conclave/base/clock.h"

namespace conclave::registry {

// How soon a directory's copy may be written again. Pure.
//
// A copy that lags gives a restarted process an old list, or an empty one, for as long as the store
// is away. So a few changes in a row are written promptly. Each write costs as much as the whole
// directory, so one that never stops changing is written only every kSteady.
class CopyPace {
 public:
  static constexpr Duration kPrompt = std::chrono::milliseconds(200);
  static constexpr Duration kSteady = std::chrono::seconds(5);
  static constexpr int kBurst = 5;

  // Counts a write that has ended at `now`, and returns the pause before the next one.
  Duration pause_after_write(Instant now) {
    paid_until_ = std::max(paid_until_, now) + kSteady;
    return std::max(kPrompt, paid_until_ - now - kBurst * kSteady);
  }

 private:
  Instant paid_until_{};  // when the writes so far would have ended at the steady pace
};

}  // namespace conclave::registry
