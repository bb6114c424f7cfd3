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

// Returns the position of `key` in a lock's queue. The call blocks. To save work in a long queue,
// it reads the first keys, and then counts from `key` to the nearer end. `last_position`, the
// previous result (0 if unknown), says which end is nearer. Unrelated keys under the lock's prefix
// can make the position too high. If an unrelated key is among the first keys, the function reads
// the whole queue and returns the exact position.
Result<QueuePlace> read_place(Store& store, const std::string& name, const std::string& key,
                              int last_position);

}  // namespace conclave::session
