#pragma once

#include <cstdint>

#include "conclave/rollout/stored/entries.h"

namespace conclave::rollout {

// Turns an operator's command (RolloutOrder) into a transaction.

Result<void> check_order(const RolloutOrder& order, std::int64_t now_ms);

inline bool has_plan(const RolloutOrder& order) {
  return order.kind == RolloutOrder::Kind::start || order.kind == RolloutOrder::Kind::set;
}

// Returns the id of the host that has `text` as its id, its name or one of its addresses. Blocks.
// Errors: not_found, which suggests a name; invalid_argument if several hosts fit.
Result<std::string> find_host_of(Store& store, const std::string& rollout, const std::string& text);
// Returns "; the nearest name is ID", or "" if there are no `ids`.
std::string nearest_name(const std::string& text, const std::vector<std::string>& ids);

Txn order_request(const Keys& keys, const RolloutOrder& order, bool is_brief = false);

// Returns the plan with its list of hosts. The snapshot must have the plan and the whole list.
RolloutPlan terms_of(const Snapshot& snapshot);

// Returns the command's transaction, which is empty if there is nothing to do. The caller must
// first record all overdue hosts as failed; see unsettled_holder(). Errors: not_found, refused.
Result<Txn> order_txn(const Keys& keys, const Snapshot& snapshot, const RolloutOrder& order,
                      std::int64_t now_ms);

// Returns the transaction that frees the permit of a skipped host that has not acknowledged the
// skip. The transaction is empty if the snapshot's host holds no skipped permit.
Txn silent_host_txn(const Keys& keys, const Snapshot& snapshot, std::int64_t now_ms);

// Returns a transaction that deletes the rollout, even if its plan is unreadable. Its only put
// comes last, and tells hosts that the plans with ids up to `round` were deleted on purpose.
Txn forced_erase_txn(const Keys& keys, std::int64_t round);

}  // namespace conclave::rollout
