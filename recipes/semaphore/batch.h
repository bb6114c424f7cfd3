#pragma once

#include <cstdint>
#include <vector>

#include "conclave/semaphore/permit_requests.h"

namespace conclave::semaphore {

// Lets the first waiter at the gate admit those behind it, in the transaction that admits itself.
class Batch {
 public:
  Batch(const PermitConfig& config, const PermitRequests& requests)
      : config_(config), requests_(requests) {}

  // Returns one operation for each waiter that can be admitted together with this contender, which
  // takes the first free slot. An operation has no effect if its waiter has left the queue.
  std::vector<Op> admissions(const Reading& seen, const StoredLimit& limit, std::int64_t now_ms);
  // Call this if the store has refused a transaction with such operations, for example because our
  // user may not put keys under another user's lease. The contender then admits only itself.
  void note_refusal();

 private:
  const PermitConfig& config_;
  const PermitRequests& requests_;
  bool was_refused_ = false;
};

}  // namespace conclave::semaphore
