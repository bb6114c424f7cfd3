#pragma once

#include "conclave/base/planted_bugs.h"

// Bugs that a test switches on to show that the simulation finds them; see session/planted_bugs.h.
#ifdef CONCLAVE_PLANTED_BUGS

namespace conclave::shards {

struct PlantedBugs {
  // A shard is handed over while its owner still works on it.
  bool hand_over_early = false;
  // A member takes a shard without a check whether it has an owner.
  bool take_without_look = false;
  // A new member counts at once.
  bool join_undamped = false;
  // A late request of a member that has left can still take a shard.
  bool take_after_leaving = false;
  // One member may get any number of shards.
  bool ignore_balance = false;
  // A restarted member counts beside its dead predecessor.
  bool join_beside_predecessor = false;
  // When a member goes, the others move shards among themselves at once.
  bool expect_nobody_back = false;
  // A member gives a shard back although a full store lets nobody take it.
  bool hand_over_when_full = false;
};

inline thread_local PlantedBugs planted_bugs;

}  // namespace conclave::shards

#endif
