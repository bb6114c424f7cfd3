#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/semaphore/semaphore_state.h"
#include "conclave/session/fence.h"
#include "conclave/store/store.h"

namespace conclave::semaphore {

// Blocking calls that the handles and the command share.

// Semaphore::status() without the queue, which it does not read. It has the same errors, and so has
// count_failures().
Result<SemaphoreState> status_without_queue(Store& store, const std::string& name);

// Stores the failures that nobody has counted yet. Whoever removes a run or its holder calls it
// first: status() may have shown a stop that only this run is the reason for.
Result<void> count_failures(Store& store, const std::string& name,
                            Duration timeout = std::chrono::seconds(5));

// The checkpoint of a run, for its holder and for the processes that the holder has started, which
// have no Permit but know its Guard. `txn` carries that guard and is not committed yet; `key` is
// Keys::checkpoint(). Errors: those of Permit::save_checkpoint().
Result<std::optional<std::string>> read_checkpoint(GuardedTxn txn, const std::string& key,
                                                   Duration timeout = std::chrono::seconds(5));
Result<void> write_checkpoint(GuardedTxn txn, const std::string& key, std::string bytes,
                              Duration timeout = std::chrono::seconds(5));

inline constexpr std::size_t kLargestCheckpoint = 1 << 20;
// Errc::invalid_argument: it is too large.
Result<void> check_checkpoint(const std::string& bytes);

}  // namespace conclave::semaphore
