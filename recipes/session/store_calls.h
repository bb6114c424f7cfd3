#pragma once

#include <chrono>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/store/reply.h"
#include "conclave/store/store.h"

namespace conclave::session {

// Store calls for use outside a claim. Each blocks for `timeout` at most.
// Errors: as in store.h.
Result<GetResult> read(Store& store, Get get, Duration timeout = std::chrono::seconds(5));
Result<TxnResult> commit(Store& store, Txn txn, Duration timeout = std::chrono::seconds(5));

// The decoded names of the folders directly below `root`. It reads only one key for each, since a
// folder may have many keys with large values.
Result<std::vector<std::string>> read_names(Store& store, std::string_view root);

// While it exists, the calls above also end at this deadline or stop if this thread makes them. It
// keeps the reads for a progress report from prolonging the wait that they describe.
class ScopedCallLimit {
 public:
  ScopedCallLimit(std::optional<Instant> deadline, std::stop_token stop);
  ~ScopedCallLimit();
  ScopedCallLimit(const ScopedCallLimit&) = delete;
  ScopedCallLimit& operator=(const ScopedCallLimit&) = delete;

 private:
  WaitLimit limit_;
  const WaitLimit* outer_;
};

}  // namespace conclave::session
