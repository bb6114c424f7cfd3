#pragma once

#include <chrono>
#include <optional>
#include <string>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/semaphore/semaphore_state.h"
#include "conclave/session/fence.h"
#include "conclave/store/store.h"

namespace conclave::semaphore {

// Like Semaphore::status(), with the same errors, but faster because it does not read the waiters.
Result<SemaphoreState> status_without_queue(Store& store, const std::string& name);

// Adds new failures to the stored count. Call this before removing a run or its holder. Otherwise
// the run's failure would be forgotten, and a semaphore that status() showed as frozen would thaw.
Result<void> count_failures(Store& store, const std::string& name,
                            Duration timeout = std::chrono::seconds(5));

// Read and write a checkpoint without a Permit object, for use in a holder's child process. `txn`
// is an uncommitted transaction with the permit's Guard, and `key` comes from Keys::checkpoint().
// The errors are those of Permit::save_checkpoint().
Result<std::optional<std::string>> read_checkpoint(GuardedTxn txn, const std::string& key,
                                                   Duration timeout = std::chrono::seconds(5));
Result<void> write_checkpoint(const GuardedTxn& txn, const std::string& key,
                              const std::string& bytes, Duration timeout = std::chrono::seconds(5));

// Fails with Errc::invalid_argument if the checkpoint is larger than 1 MiB.
Result<void> check_checkpoint(const std::string& bytes);

}  // namespace conclave::semaphore
