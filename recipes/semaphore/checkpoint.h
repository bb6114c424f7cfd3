#pragma once

#include <optional>
#include <string>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/session/fence.h"

namespace conclave::semaphore {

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
