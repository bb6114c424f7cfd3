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
  // Returns the time from which all processes on the peer list count as ended, provided that the
  // election does not change. Returns Instant::max() if any of the processes may be running.
  Instant observe(Instant now, const Snapshot& snapshot);
  // Call this after a possible outage, during which a live leader could not update its peer list.
  void forget() { roster_revision_ = 0; }

 private:
  std::int64_t roster_revision_ = 0;  // the peer list whose processes all restarted, or 0
  Instant replaced_since_{};
};

}  // namespace conclave::election
