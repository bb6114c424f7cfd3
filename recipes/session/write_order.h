#pragma once

#include <atomic>
#include <cstdint>
#include <string>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/store/store.h"

namespace conclave::session {

// The condition that nobody has put `key` after `revision`. A key that is absent meets it.
Compare unchanged_since(std::string key, std::int64_t revision);

// A write that got no answer may still be applied much later. To keep it from undoing a newer one,
// each write requires that its key is unchanged since a revision that the writer saw before sending
// it. That takes a second request only if a late write, or somebody else, has changed the key.
//
// A writer must not skip a write because the store has that value, if its last write got no answer.
//
// One object may serve several keys. Threads: any.
class WriteOrder {
 public:
  // The store must have had `revision` already. A recent one saves the second request.
  explicit WriteOrder(std::int64_t revision = 0) : revision_(revision) {}
  void note_revision(std::int64_t revision) { revision_ = revision; }

  // Adds the condition to `txn`, which writes `key`, and a read of the key to its failure branch.
  Txn ordered(Txn txn, const std::string& key) const;
  // Takes the answer to a transaction from ordered(). Returns true if the key had changed. The
  // writer then calls ordered() again, unless it has sent a newer value meanwhile.
  bool needs_repeat(const Txn& sent, const TxnResult& answer);

  // Does all of that, and blocks for `timeout` at most. Errors: as in store.h.
  Result<TxnResult> commit(Store& store, const Txn& txn, const std::string& key, Duration timeout);

 private:
  std::atomic<std::int64_t> revision_ = 0;
};

}  // namespace conclave::session
