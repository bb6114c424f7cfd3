#pragma once

#include "conclave/base/planted_bugs.h"

// Bugs that tests switch on to check that the simulation finds them; see session/planted_bugs.h.
#ifdef CONCLAVE_PLANTED_BUGS

namespace conclave::machine {

struct PlantedBugs {
  // A wait does not check its condition when it starts, so it misses an earlier change.
  bool wait_misses_earlier_change = false;
  // A wait stays on the list after it has failed, and consumes the next change.
  bool failed_wait_stays = false;
};

inline thread_local PlantedBugs planted_bugs;

}  // namespace conclave::machine

#endif
