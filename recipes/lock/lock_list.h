#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/session/queue.h"
#include "conclave/store/store.h"

namespace conclave {

// Whether a queue of keys is a lock or an election. This library puts the kind in each key's name.
// For keys from etcdctl or Go, an empty value means a lock, and any other value an election.
enum class QueueKind : std::uint8_t {
  lock,      // at least one key in the queue belongs to a lock
  election,  // no key belongs to a lock, or failover candidates have records under this name
  job,       // the lock that is held while a `conclave once` job runs
};

struct ListedQueue {
  std::string name;
  QueueKind kind = QueueKind::lock;
  QueueState queue;  // lists only the holders and waiters, and is never empty
};

struct LockList {
  std::int64_t revision = 0;
  std::vector<ListedQueue> queues;  // sorted by name
};

// Lists all held locks and elections whose names begin with `prefix`, as of a single revision.
//
// Caveats. The call scans all keys that begin with `prefix`, and needs permission to read them. It
// recognizes only this library's keys and keys that end in their lease id, as etcdctl and Go's
// concurrency package create them. Use Mutex::list() to see holders and waiters with other keys.
//
// Blocks for at most 5 s per request, and fails if a read fails. `store` may be a Client.
Result<LockList> list_locks(Store& store, const std::string& prefix = {});

}  // namespace conclave
