#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "conclave/base/result.h"
#include "conclave/semaphore/limit.h"

namespace conclave::runner {

// The fields of a semaphore's limit that a command line names.
struct LimitFields {
  std::optional<Share> total{};
  std::optional<std::optional<Share>> zone{};  // an empty inner value: zones have no limit
  std::optional<std::int64_t> fleet{};
  std::optional<std::int64_t> failure_budget{};

  bool empty() const { return !total && !zone && !fleet && !failure_budget; }
  // Returns `limit` with these fields replaced. The result may lack the size of the fleet, which
  // may still have to be read from the store. Errors: invalid_argument, naming the field.
  Result<SemaphoreLimit> applied_to(SemaphoreLimit limit) const;
  // Errors: refused: the stored limit of the semaphore `name` differs; the text says in which
  // field, and how to change it.
  Result<void> check_agreement(const std::string& name, const SemaphoreLimit& stored) const;
};

}  // namespace conclave::runner
