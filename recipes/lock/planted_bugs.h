#pragma once

#include "conclave/base/planted_bugs.h"

// As session/planted_bugs.h, for this room.
#ifdef CONCLAVE_PLANTED_BUGS

namespace conclave::locks {

struct PlantedBugs {
  // A token whose key is gone stands for whoever is first in the queue now.
  bool stale_token_takes_head = false;
  // A detached lock stays on the lease of the session that has waited for it.
  bool detach_keeps_lease = false;
  // A renewal succeeds although another of the token's locks has been taken away.
  bool renew_ignores_missing = false;
  // Keys are rewritten without a compare, so a late request brings a released lock back.
  bool rewrite_unguarded = false;
};

inline thread_local PlantedBugs planted_bugs;

}  // namespace conclave::locks

#endif
