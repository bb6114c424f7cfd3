#pragma once

#include <algorithm>

#include "conclave/base/clock.h"
#include "conclave/semaphore/hold_back.h"

namespace conclave::runner {

// How long a waiter that has lost its place waits before it queues again, counted from the moment
// when the store grants it a new session. Pure.
//
// A store that has forgotten a waiter, as a wiped or restored one, may have forgotten the holder,
// too. That one learns of it by its watch or its next renewal, and needs a moment to end COMMAND.
// Half of the time that is `left` until --timeout stays for the wait itself.
constexpr Duration hold_back_after_loss(Duration ttl, Duration left) {
  return std::max(Duration::zero(),
                  std::min<Duration>({semaphore::kHoldersFirst, ttl / 2, left / 2}));
}

}  // namespace conclave::runner
