#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/session/queue.h"
#include "conclave/store/store.h"

namespace conclave {

// What a queue is used for. This library writes the kind into each key's name. A key from etcdctl
// or etcd's Go client counts as a lock key if its value is empty, and as an election key otherwise.
enum class QueueKind : std::uint8_t {
  lock,      // at least one key in the queue belongs to a lock
  election,  // no key in the queue belongs to a lock, or an election with hooks is running
  job,       // the lock that is held while a `conclave once` job runs
};

struct ListedQueue {
  std::string name;
  QueueKind kind = QueueKind::lock;
  QueueState queue;  // has at least one holder or waiter, and omits all other keys
};

struct LockList {
  std::int64_t revision = 0;
  std::vector<ListedQueue> queues;  // sorted by name
};

// Lists all held locks and elections whose names begin with `prefix`, as of a single revision.
//
// Caveats. The call scans all keys that begin with `prefix`, and needs permission to read them. It
// recognizes this library's keys, and keys that end in a lease id, which etcdctl and Go's
// concurrency package create. Use Mutex::list() to see contenders with other kinds of keys.
//
// Blocks for at most 5 s per request, and fails if a read fails. `store` may be a Client.
Result<LockList> list_locks(Store& store, const std::string& prefix = {});

}  // namespace conclave
