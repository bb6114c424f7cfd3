#pragma once

#include "conclave/base/planted_bugs.h"

// Bugs that a test switches on to show that the simulation finds them; see session/planted_bugs.h.
#ifdef CONCLAVE_PLANTED_BUGS

namespace conclave::mirror {

struct PlantedBugs {
  // A source that has reached the copy's revision counts as the one that was copied.
  bool trust_revision = false;
  // After a compaction, whatever the source lacks counts as deleted.
  bool trust_compaction = false;
  // Whatever lies in the copy counts as the mirror's own.
  bool own_everything = false;
  // The target is looked at only when there is something to write.
  bool never_look_at_target = false;
};

inline thread_local PlantedBugs planted_bugs;

}  // namespace conclave::mirror

#endif
