#pragma once

#include <chrono>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/store/store.h"

namespace conclave::session {

// Store calls for use outside a claim. Each blocks for `timeout` at most.
// Errors: as in store.h.
Result<GetResult> read(Store& store, Get get, Duration timeout = std::chrono::seconds(5));
Result<TxnResult> commit(Store& store, Txn txn, Duration timeout = std::chrono::seconds(5));

}  // namespace conclave::session
