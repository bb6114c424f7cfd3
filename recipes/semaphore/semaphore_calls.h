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

// Adds newly failed runs (holders' jobs) to the semaphore's failure count. Call this before you
// delete a run or its holder. Otherwise the failure is lost, and the semaphore may not freeze.
Result<void> count_failures(Store& store, const std::string& name,
                            Duration timeout = std::chrono::seconds(5));

// These functions let a holder's child process, which has no Permit object, read and write the
// checkpoint. `txn` is an uncommitted transaction with the permit's Guard, and `key` comes from
// Keys::checkpoint(). They fail with the same errors as Permit::save_checkpoint().
Result<std::optional<std::string>> read_checkpoint(GuardedTxn txn, const std::string& key,
                                                   Duration timeout = std::chrono::seconds(5));
Result<void> write_checkpoint(const GuardedTxn& txn, const std::string& key,
                              const std::string& bytes, Duration timeout = std::chrono::seconds(5));

// Fails with Errc::invalid_argument if the checkpoint is larger than 1 MiB.
Result<void> check_checkpoint(const std::string& bytes);

}  // namespace conclave::semaphore
