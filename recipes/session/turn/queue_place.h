#pragma once

#include <cstdint>
#include <string>

#include "conclave/base/result.h"
#include "conclave/session/queue.h"
#include "conclave/store/store.h"

namespace conclave::session {

struct QueuePlace {
  WaitStatus status{};    // its field `waited` is not set
  std::int64_t keys = 0;  // the number of keys below the lock's name
  bool holds = false;     // the contender has nobody to wait for
};

// Reads the position of `key`, and blocks meanwhile. To stay cheap in a long queue, it reads the
// first keys, and then only the keys between `key` and the nearer end. `last_position` (0 if
// unknown) tells which end is nearer. Keys that are not contenders count towards the position,
// unless such a key is among the first keys.
Result<QueuePlace> read_place(Store& store, const std::string& name, const std::string& key,
                              int last_position);

}  // namespace conclave::session
