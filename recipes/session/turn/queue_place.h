#pragma once

#include <cstdint>
#include <string>

#include "conclave/base/result.h"
#include "conclave/session/queue.h"
#include "conclave/store/store.h"

namespace conclave::session {

struct QueuePlace {
  WaitStatus status{};    // `status.waited` is not set
  std::int64_t keys = 0;  // the number of keys below the lock's name
  bool holds = false;     // the contender has nobody to wait for
};

// Returns the position of `key` in a lock's queue. The call blocks. To stay cheap in a long queue,
// it reads the head of the queue, and then only the keys between `key` and the nearer end.
// `last_position` (0 if unknown) says which end is nearer. Unrelated keys under the lock's prefix
// inflate the position. If the head has such a key, the whole queue is read to get the exact one.
Result<QueuePlace> read_place(Store& store, const std::string& name, const std::string& key,
                              int last_position);

}  // namespace conclave::session
