#pragma once

#include <chrono>
#include <cstdint>
#include <string>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/semaphore/semaphore_state.h"
#include "conclave/store/store.h"

namespace conclave::semaphore {

// Blocking calls that the handles and the command share. Errors: those of Semaphore::status().

// Semaphore::status() without the queue, which it does not read.
Result<SemaphoreState> status_without_queue(Store& store, const std::string& name);

// Stores the failures that nobody has counted yet. Whoever removes a run or its holder calls it
// first: status() may have shown a stop that only this run is the reason for.
Result<void> count_failures(Store& store, const std::string& name,
                            Duration timeout = std::chrono::seconds(5));

}  // namespace conclave::semaphore
