#pragma once

#include <chrono>
#include <variant>

#include "conclave/base/result.h"
#include "conclave/store/types.h"

namespace conclave::sim {

// Does at once what machine::send_txn() does over a network: `grant(ttl)` makes each timer's lease.
template <class GrantLease>
Result<Txn> with_timer_leases(Txn txn, const GrantLease& grant) {
  for (Op& op : txn.success) {
    Put* timer = std::get_if<Put>(&op);
    if (timer == nullptr || !timer->ignore_lease) continue;
    const auto lease = grant(std::chrono::seconds(timer->lease));
    if (!lease) return lease.error();
    timer->lease = lease->id;
    timer->ignore_lease = false;
  }
  return txn;
}

}  // namespace conclave::sim
