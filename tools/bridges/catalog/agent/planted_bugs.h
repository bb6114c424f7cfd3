#pragma once

#include "conclave/base/planted_bugs.h"

// Bugs that a test switches on to show that the simulation finds them; see session/planted_bugs.h.
#ifdef CONCLAVE_PLANTED_BUGS

namespace conclave::catalog {

struct PlantedBugs {
  // A registration is acknowledged although the disk has refused it.
  bool acknowledge_unsaved = false;
  // Maintenance is not saved.
  bool forget_maintenance = false;
  // A restarted agent takes instances out until their checks have run again.
  bool announce_before_probe = false;
  // A TTL check still passes after the machine has rebooted.
  bool trust_former_boot = false;
  // The result of a check that was replaced meanwhile counts for the new one.
  bool take_late_result = false;
  // A service that has moved to another address stays at the old one, too.
  bool keep_old_address = false;
  // A deregistered service is withdrawn without a drain.
  bool skip_drain = false;
  // An application that has crashed stays registered when another one gets its address.
  bool keep_predecessor = false;
};

inline thread_local PlantedBugs planted_bugs;

}  // namespace conclave::catalog

#endif
