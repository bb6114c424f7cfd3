#pragma once

#include <cstdint>

#include "conclave/rollout/entries.h"

namespace conclave::rollout {

// What an operator's actions do. Pure.

// Errors: invalid_argument.
Result<void> check_order(const RolloutOrder& order, std::int64_t now_ms);

// The transaction for an order, from a snapshot of its host in which no holder is unsettled. It has
// no operations if there is nothing to do. Errors: not_found, refused.
Result<Txn> order_txn(const Keys& keys, const Snapshot& snapshot, const RolloutOrder& order,
                      std::int64_t now_ms);

// Removes the rollout whatever it has, also a plan that cannot be read.
Txn forced_erase_txn(const Keys& keys);

}  // namespace conclave::rollout
