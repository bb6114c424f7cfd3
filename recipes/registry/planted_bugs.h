#pragma once

#include "conclave/base/planted_bugs.h"

// Bugs that a test switches on to show that the simulation finds them; see session/planted_bugs.h.
#ifdef CONCLAVE_PLANTED_BUGS

namespace conclave::registry {

struct PlantedBugs {
  // An older process takes back what a newer one with the same id has put there.
  bool take_back = false;
  // An instance is withdrawn without a look at whose it is.
  bool withdraw_anybody = false;
  // A withdrawn instance whose announcement was never answered is not watched for.
  bool forget_late_requests = false;
  // After a lost session an instance stays on the old lease.
  bool stay_on_old_lease = false;
  // A withdrawn instance vanishes without a word, like one that has died.
  bool withdraw_in_silence = false;
  // Instances that have vanished behind a directory's back stay in it.
  bool keep_after_gap = false;
  // A directory shows a service that has vanished as empty.
  bool believe_emptiness = false;
  // A directory never stops showing missing instances.
  bool keep_for_ever = false;
  // A directory goes on from its copy on disk although the store is another one.
  bool trust_old_copy = false;
  // An operator's decision is forgotten when the instance announces itself again.
  bool forget_override = false;
  // A directory drops the instances that a restored or wiped store does not have.
  bool believe_restore = false;
  // A directory takes an instance out because a backup has it as starting or down.
  bool believe_backup = false;
  // A directory keeps a missing instance whose address another service has got.
  bool keep_reused_address = false;
  // A directory keeps a missing instance at the address of an instance that an operator drains.
  bool drain_spares_missing = false;
  // A directory takes an instance that only a backup has brought back for a living one.
  bool revive_departed = false;
  // An instance goes on getting requests while a full store refuses its new status.
  bool stay_up_when_full = false;
  // Instances expire while a full store grants no new lease.
  bool expire_when_full = false;
};

inline thread_local PlantedBugs planted_bugs;

}  // namespace conclave::registry

#endif
