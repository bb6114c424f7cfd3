#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/session/queue.h"
#include "conclave/store/store.h"

namespace conclave {

// What a queue is used for. The keys of this library say so. Those of etcdctl and Go's concurrency
// do not: one without a value is taken for a lock's, one with a value for a candidate's.
enum class QueueKind : std::uint8_t {
  lock,      // at least one of its contenders is a lock's
  election,  // none is
  job,       // the lock of a job that runs once (once/once.h), while it runs
};

struct ListedQueue {
  std::string name;  // of the lock, the election or the job
  QueueKind kind = QueueKind::lock;
  QueueState queue;  // never without a contender; `strays` is empty
};

struct LockList {
  std::int64_t revision = 0;
  std::vector<ListedQueue> queues;  // by name
};

// All locks and elections that somebody holds and whose names begin with `prefix`, at one revision.
//
// Caveats. Locks have no common prefix, so it walks all keys that begin with `prefix`, in pages,
// and needs the right to read them. It fetches values only for keys that look like a contender's:
// those of this library, and those that end in the id of a lease, as etcdctl's and Go's do. A
// contender with a key of another form is shown only by Mutex::list().
//
// Blocks, 5 s at most for each request. `store` may be a Client. Errors: those of a read.
Result<LockList> list_locks(Store& store, const std::string& prefix = {});

}  // namespace conclave
