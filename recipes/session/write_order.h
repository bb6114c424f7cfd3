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

// Keeps a delayed write from overwriting a newer one. A write that got no answer may be applied
// much later, so each write requires that its key is unchanged since a revision that the writer has
// seen. A second request is needed only if a delayed write or another client changed the key.
//
// After an unanswered write, always send the next write, even if the store already has its value.
//
// One object may serve several keys. Any thread may call the methods.
class WriteOrder {
 public:
  // `revision` must be one that the store has reached. The more recent, the rarer a second request.
  explicit WriteOrder(std::int64_t revision = 0) : revision_(revision) {}
  void note_revision(std::int64_t revision) { revision_ = revision; }

  // Returns `txn` with an unchanged_since() compare for `key`, and a read of `key` on failure.
  Txn ordered(Txn txn, const std::string& key) const;
  // Call this with the answer to a transaction from ordered(). Returns true if the key had changed.
  // The writer must then retry with ordered(), unless it has sent a newer value meanwhile.
  bool needs_repeat(const Txn& sent, const TxnResult& answer);

  // Commits `txn` through ordered(), and retries while needs_repeat() is true. Blocks for at most
  // `timeout`. store.h lists the errors.
  Result<TxnResult> commit(Store& store, const Txn& txn, const std::string& key, Duration timeout);

 private:
  std::atomic<std::int64_t> revision_ = 0;
};

}  // namespace conclave::session
