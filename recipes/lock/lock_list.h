#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/session/queue.h"
#include "conclave/store/store.h"

namespace conclave {

// Whether a queue of keys is a lock or an election. This library puts the kind in each key's name.
// A key from etcdctl or etcd's Go client counts as a lock key only if its value is empty.
enum class QueueKind : std::uint8_t {
  lock,      // at least one key in the queue belongs to a lock
  election,  // the queue has no lock key, or the election is running with failover hooks
  job,       // the lock that is held while a `conclave once` job runs
};

struct ListedQueue {
  std::string name;
  QueueKind kind = QueueKind::lock;
  QueueState queue;  // the holders and waiters, of which there is at least one; no other keys
};

struct LockList {
  std::int64_t revision = 0;
  std::vector<ListedQueue> queues;  // sorted by name
};

// Lists all held locks and elections whose names begin with `prefix`, as of a single revision.
//
// Caveats. The call scans all keys that begin with `prefix`, and needs permission to read them. It
// recognizes only keys created by this library, etcdctl or Go's concurrency package (whose keys end
// in a lease id). Use Mutex::list() to see holders and waiters that use other key names.
//
// Blocks for at most 5 s per request, and fails if a read fails. `store` may be a Client.
Result<LockList> list_locks(Store& store, const std::string& prefix = {});

}  // namespace conclave
