#pragma once

#include <cstdint>
#include <memory>

#include "conclave/semaphore/holder_table.h"

namespace conclave::semaphore {

// State of one semaphore that all contenders of a session share, to save requests. Stale data is
// safe, because each transaction has compares for the cached values that it relies on. Use the
// cache only on the session's executor. cache_keeper.h decides how long the cache lives.
struct SessionCache {
  // The cached holders. This is null if there are few holders, because reading them is then cheap.
  std::shared_ptr<HolderTable> holders{};

  std::int64_t revision = 0;  // the highest store revision that a contender has seen
  // Above 0 if waiters have recently found others in the queue. QuickEntry then skips some reads.
  int queue_is_busy_for = 0;

  // Roughly how many waiters were recently admitted per transaction. See PermitWatches.
  std::int64_t batch_size = 1;

  // A batch admits several waiters in one transaction. If the store refuses a batch that uses other
  // sessions' leases, the next batches admit only our own waiters. This counts those batches down.
  int batches_of_own_waiters = 0;
};

}  // namespace conclave::semaphore
