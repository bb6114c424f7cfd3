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
  bool holds = false;     // true if no other contender blocks this key
};

// Returns the position of `key` in a lock's queue. The call blocks. In a long queue, it counts only
// the keys between `key` and the nearer end of the queue. The position can then be too high if
// unrelated keys share the lock's prefix. Pass the previous position (or 0) as `last_position`,
// which tells the function which end is nearer.
Result<QueuePlace> read_place(Store& store, const std::string& name, const std::string& key,
                              int last_position);

}  // namespace conclave::session
