#pragma once

#include "conclave/base/planted_bugs.h"

// Bugs that tests switch on to check that the simulation finds them; see session/planted_bugs.h.
#ifdef CONCLAVE_PLANTED_BUGS

namespace conclave::locks {

struct PlantedBugs {
  // A stale token acts on whoever holds the lock now.
  bool stale_token_takes_head = false;
  // A detached lock stays attached to the session's lease, so it ends with the session.
  bool detach_keeps_lease = false;
  // A renewal succeeds although one of the token's other locks has been deleted.
  bool renew_ignores_missing = false;
  // Keys are rewritten without a compare, so a delayed request recreates a released lock.
  bool rewrite_unguarded = false;
};

inline thread_local PlantedBugs planted_bugs;

}  // namespace conclave::locks

#endif
