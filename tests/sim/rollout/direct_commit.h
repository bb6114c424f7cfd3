#pragma once

#include <variant>

#include "conclave/base/result.h"
#include "conclave/machine/store_timer.h"
#include "conclave/store/types.h"

namespace conclave::sim {

// Does at once what machine::send_txn() does over a network: `grant(ttl)` makes each timer's lease.
template <class GrantLease>
Result<Txn> with_timer_leases(Txn txn, const GrantLease& grant) {
  for (Op& op : txn.success) {
    const auto ttl = machine::missing_lease_ttl(op);
    if (!ttl) continue;
    const auto lease = grant(*ttl);
    if (!lease) return lease.error();
    std::get<Put>(op).lease = lease->id;
  }
  return txn;
}

}  // namespace conclave::sim
