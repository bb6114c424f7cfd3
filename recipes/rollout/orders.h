#pragma once

#include <cstdint>

#include "conclave/rollout/entries.h"

namespace conclave::rollout {

// What an operator's actions do. Pure.

// Errors: invalid_argument.
Result<void> check_order(const RolloutOrder& order, std::int64_t now_ms);

// The reads for the snapshot from which an order is made.
Txn order_request(const Keys& keys, const RolloutOrder& order);

// The plan's terms with its list of hosts. The snapshot must have the plan and the whole list.
RolloutPlan terms_of(const Snapshot& snapshot);

// The transaction for an order, from a snapshot in which no holder is unsettled. It has no
// operations if there is nothing to do. Errors: not_found, refused.
Result<Txn> order_txn(const Keys& keys, const Snapshot& snapshot, const RolloutOrder& order,
                      std::int64_t now_ms);

// Removes the rollout whatever it has, also a plan that cannot be read. Its last operation is the
// only put, and records that all rounds up to `round` were deleted.
Txn forced_erase_txn(const Keys& keys, std::int64_t round);

}  // namespace conclave::rollout
