#pragma once

#include <cstdint>
#include <memory>

#include "conclave/semaphore/holder_table.h"

namespace conclave::semaphore {

// What the contenders of one session have learned about a semaphore. It only saves requests: each
// transaction that relies on the cache compares what it relies on. The contenders use the cache on
// the session's executor, and cache_keeper.h decides how long it lives.
struct SessionCache {
  // The holders, if there are too many to read them for each admission. Otherwise null.
  std::shared_ptr<HolderTable> holders{};

  // For QuickEntry.
  std::int64_t revision = 0;  // the highest that a contender has seen
  int queue_is_busy_for = 0;  // counts down with each waiter that finds nobody ahead

  // For PermitWatches: about how many waiters were admitted together lately.
  std::int64_t batch_size = 1;

  // For Batch: so many further batches include only waiters of this session.
  int batches_of_own_waiters = 0;
};

}  // namespace conclave::semaphore
