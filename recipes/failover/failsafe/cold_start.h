#pragma once

#include <cstdint>

#include "conclave/base/clock.h"
#include "conclave/failover/stored/entries.h"

namespace conclave::election {

// Detects that every process on the last leader's peer list (Roster) has ended, as after a power
// cut of the whole site. This works even on hosts that MachineIdentity cannot recognize after a
// reboot. README.md explains why it is safe. This class does no I/O.
class ColdStart {
 public:
  // Returns the time from which the processes on the roster count as ended, if the election still
  // looks the same then. Returns Instant::max() if one of them may be running.
  Instant observe(Instant now, const Snapshot& snapshot);
  // Call this if the store may have been unreachable, since a live leader could not react then.
  void forget() { roster_revision_ = 0; }

 private:
  std::int64_t roster_revision_ = 0;  // the peer list whose processes all restarted, or 0
  Instant replaced_since_{};
};

}  // namespace conclave::election
