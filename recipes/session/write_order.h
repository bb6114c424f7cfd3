#pragma once

#include <atomic>
#include <cstdint>
#include <string>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/store/store.h"

namespace conclave::session {

// Returns a compare that succeeds if `key` is absent, or has not been written after `revision`.
Compare unchanged_since(std::string key, std::int64_t revision);

// Keeps a delayed write from overwriting a newer value. The store may apply an unanswered write
// much later. So each write checks that its key has not changed since the last revision that the
// writer saw. If a delayed write or another client did change the key, the writer retries.
//
// If a write got no answer, send the next write even if the key already has the wanted value.
// Otherwise the unanswered write could still be applied, and replace that value.
//
// One object may serve several keys. Any thread may call the methods.
class WriteOrder {
 public:
  // Pass a revision that the store has already reached. A recent revision makes retries rarer.
  explicit WriteOrder(std::int64_t revision = 0) : revision_(revision) {}
  void note_revision(std::int64_t revision) { revision_ = revision; }

  // Adds an unchanged_since() compare for `key` to `txn`. If the compare fails, `txn` reads `key`.
  Txn ordered(Txn txn, const std::string& key) const;
  // Call this with the answer to a transaction from ordered(). Returns true if the key had changed.
  // The writer must then retry with ordered(), unless it has sent a newer value meanwhile.
  bool needs_repeat(const Txn& sent, const TxnResult& response);

  // Commits `txn` through ordered(), and retries while needs_repeat() is true. Blocks for at most
  // `timeout`. store.h lists the errors.
  Result<TxnResult> commit(Store& store, const Txn& txn, const std::string& key, Duration timeout);

 private:
  std::atomic<std::int64_t> revision_ = 0;
};

}  // namespace conclave::session
