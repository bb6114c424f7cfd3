#pragma once

#include <cstdint>

#include "conclave/semaphore/permit_requests.h"

namespace conclave::semaphore {

// Prepares the transaction that makes a contender a holder, and records the permit in PermitTerms.
// The caller decides whether there is room. `now_ms` is the time by the wall clock.
class Admitter {
 public:
  Admitter(PermitConfig& config, const PermitRequests& requests)
      : config_(config), requests_(requests) {}

  // Returns the limit that applies to this contender. The errors are those of limit_for().
  Result<StoredLimit> limit_in_force(const Reading& seen);
  Request admit(const Reading& seen, const StoredLimit& limit, std::int64_t now_ms);
  // Takes over the durable permit of a previous process with the same id, or returns why it cannot.
  Step take_over(const Reading& seen, const Holder& previous, std::int64_t now_ms);

 private:
  Holder new_holder(const Reading& seen, std::int64_t since_ms, std::int64_t now_ms) const;

  PermitConfig& config_;
  const PermitRequests& requests_;
  bool limit_has_matched_ = false;
};

}  // namespace conclave::semaphore
