#pragma once

#include <cstdint>
#include <vector>

#include "conclave/semaphore/permit_requests.h"
#include "conclave/session/fields.h"

namespace conclave::semaphore {

// Lets the first waiter in the global queue admit itself and later waiters in one transaction.
class Batch {
 public:
  Batch(const PermitConfig& config, const PermitRequests& requests)
      : config_(config), requests_(requests) {}

  struct Member {
    const KeyValue* waiter;  // its key in the global queue, or else in its zone's queue
    session::Fields fields;
  };

  // Returns the waiters that can be admitted together with us, oldest first.
  std::vector<Member> choose(const Reading& seen, const StoredLimit& limit);
  // Adds an operation for each member to our own admission, which has the first free slot. An
  // operation has no effect if its waiter has left the queue.
  void add(Request& request, std::vector<Member> members, const Reading& seen,
           std::int64_t now_ms) const;
  // Call this if the store has refused a transaction with a batch, for example because our user may
  // not put keys under another user's lease. This contender then admits only itself.
  void note_refusal();

 private:
  const PermitConfig& config_;
  const PermitRequests& requests_;
  bool was_refused_ = false;
};

}  // namespace conclave::semaphore
