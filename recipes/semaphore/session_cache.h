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

  // QuickEntry uses these two fields to join a busy queue with fewer requests.
  std::int64_t revision = 0;  // the highest store revision that a contender has seen
  int queue_is_busy_for = 0;  // the queue counts as busy until this many waiters find nobody ahead

  // The approximate size of recent batches. PermitWatches uses it to choose a watch.
  std::int64_t batch_size = 1;

  // If the store refuses a batch, this many later batches include only this session's waiters.
  int batches_of_own_waiters = 0;
};

}  // namespace conclave::semaphore
