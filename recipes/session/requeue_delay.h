#pragma once

#include <algorithm>
#include <chrono>

#include "conclave/base/clock.h"

namespace conclave::session {

// How long a waiter that has lost its session waits before it queues again, counted from the moment
// when the store grants it a new session.
//
// A wiped or restored store that has forgotten a waiter may have forgotten the holder, too. The
// holder learns of that by its watch or its next renewal, and needs a moment to stop its work.
inline Duration requeue_delay(Duration ttl) {
  return std::min<Duration>(ttl / 2, std::chrono::seconds(5));
}

}  // namespace conclave::session
