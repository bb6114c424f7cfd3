#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/session/queue.h"
#include "conclave/store/store.h"

namespace conclave {

// What a queue is used for. This library's keys state their use. A key from etcdctl or Go's
// concurrency package counts as a lock's if its value is empty, and as an election's otherwise.
enum class QueueKind : std::uint8_t {
  lock,      // at least one key in the queue belongs to a lock
  election,  // no key in the queue belongs to a lock
  job,       // the lock that a job of once/once.h holds while it runs
};

struct ListedQueue {
  std::string name;
  QueueKind kind = QueueKind::lock;
  QueueState queue;  // has at least one contender; `strays` is always empty
};

struct LockList {
  std::int64_t revision = 0;
  std::vector<ListedQueue> queues;  // sorted by name
};

// Lists all held locks and elections whose names begin with `prefix`, as of a single revision.
//
// Caveats. The call scans all keys that begin with `prefix`, and needs permission to read them. It
// recognizes this library's keys, and keys that end in a lease id, as those of etcdctl and Go's
// concurrency package do. Use Mutex::list() to see contenders with other kinds of keys.
//
// Blocks for at most 5 s per request. `store` may be a Client. Errors: as for any read.
Result<LockList> list_locks(Store& store, const std::string& prefix = {});

}  // namespace conclave
