#pragma once

#include <cstdint>
#include <vector>

#include "conclave/semaphore/permit_requests.h"

namespace conclave::semaphore {

// Lets the first waiter in the global queue admit itself and later waiters in one transaction.
class Batch {
 public:
  Batch(const PermitConfig& config, const PermitRequests& requests)
      : config_(config), requests_(requests) {}

  // Returns one operation for each waiter that can be admitted together with us. The first free
  // slot is reserved for us. An operation has no effect if its waiter has left the queue.
  std::vector<Op> admissions(const Reading& seen, const StoredLimit& limit, std::int64_t now_ms);
  // Call this if the store has refused a transaction with a batch, for example because our user may
  // not put keys under another user's lease. This contender then admits only itself.
  void note_refusal();

 private:
  const PermitConfig& config_;
  const PermitRequests& requests_;
  bool was_refused_ = false;
};

}  // namespace conclave::semaphore
