#pragma once

#include "conclave/base/planted_bugs.h"

// As session/planted_bugs.h, for this room.
#ifdef CONCLAVE_PLANTED_BUGS

namespace conclave::machine {

struct PlantedBugs {
  // A wait that begins after the change has come waits for the next one.
  bool wait_misses_earlier_change = false;
  // A wait that has failed stays on the list, and takes the next change.
  bool failed_wait_stays = false;
};

inline thread_local PlantedBugs planted_bugs;

}  // namespace conclave::machine

#endif
