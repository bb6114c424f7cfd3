#pragma once

#include <algorithm>
#include <chrono>
#include <mutex>
#include <optional>
#include <stop_token>

#include "conclave/base/clock.h"
#include "conclave/base/os/condition_variable.h"
#include "conclave/machine/own_thread.h"
#include "conclave/store/executor.h"

namespace conclave::machine {

// Blocks the calling thread until `ready()`, which is called under the lock, returns true. Whoever
// changes its result has to notify `changed`. Returns false if `deadline`, by the executor's clock,
// passes first, or `stop` is requested. On the executor's own thread it does not wait at all.
template <class Ready>
bool wait_until(const Executor& executor, StoppableConditionVariable& changed,
                std::unique_lock<std::mutex>& lock, const std::stop_token& stop,
                std::optional<Instant> deadline, Ready ready) {
  while (!ready()) {
    // The condition variable does not wait on the deadline's clock, CLOCK_BOOTTIME, so check that
    // clock every second.
    Duration slice = std::chrono::seconds(1);
    const Instant now = executor.now();
    if (deadline) slice = std::min(slice, std::max(*deadline, now) - now);
    if (stop.stop_requested() || slice == Duration(0) || is_own_thread(executor)) return false;
    changed.wait_for(lock, stop, slice, ready);
  }
  return true;
}

}  // namespace conclave::machine
