#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "conclave/semaphore/batch.h"
#include "conclave/semaphore/permit_requests.h"

namespace conclave::semaphore {

// Builds the transaction that gives a waiter its permit, and records the permit in PermitTerms. The
// caller checks first that the limit allows it. `now_ms` is the wall-clock time.
class Admitter {
 public:
  Admitter(PermitConfig& config, const PermitRequests& requests, Batch& batch)
      : config_(config), requests_(requests), batch_(batch) {}

  Result<StoredLimit> limit_in_force(const std::optional<StoredLimit>& stored);
  Request admit(const Reading& seen, const StoredLimit& limit, std::int64_t now_ms);
  Request confirm(const Holder& reserved, std::int64_t now_ms);
  // Takes over a durable permit (one without a lease) from an earlier process with the same id.
  // Returns an error if the request does not match that permit.
  Step take_over(const Reading& seen, const Holder& previous, std::int64_t now_ms);

 private:
  PermitTerms& begin_run(const Reading& seen, const std::string& carried_limit,
                         std::int64_t now_ms);
  Holder new_holder(const Reading& seen, std::int64_t since_ms, std::int64_t now_ms) const;

  PermitConfig& config_;
  const PermitRequests& requests_;
  Batch& batch_;
};

}  // namespace conclave::semaphore
