#pragma once

#include <cstdint>
#include <string>

#include "conclave/base/result.h"
#include "conclave/session/queue.h"
#include "conclave/store/store.h"

namespace conclave::session {

// Where a contender stands in the queue of a lock or an election.
struct QueuePlace {
  WaitStatus status{};    // without `waited`
  std::int64_t keys = 0;  // below the name
  bool holds = false;     // nobody ahead stands in its way
};

// Reads the head of the queue and, if `key` is not there, the keys on its shorter side. So a
// newcomer, and whoever is near the head, reads the same few keys however long the queue is. Keys
// that are no contenders count towards the position unless one of them is near the head.
// `last_position`: 0 if unknown. Blocks. Errors: those of a read.
Result<QueuePlace> read_place(Store& store, const std::string& name, const std::string& key,
                              int last_position);

}  // namespace conclave::session
