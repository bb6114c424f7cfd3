#pragma once

#include <cstdint>

#include "conclave/base/clock.h"
#include "conclave/failover/stored/entries.h"

namespace conclave::election {

// Finds out whether every process on the last leader's roster has ended, as after a power cut of
// the whole site. This works on machines that MachineIdentity cannot recognize after a reboot.
// README.md has the argument. It does no I/O.
class ColdStart {
 public:
  // Returns the time from which the processes on the roster count as ended, if the election still
  // looks the same then. Returns Instant::max() if one of them may be running.
  Instant observe(Instant now, const Snapshot& snapshot);
  // Call this if the store may have been out of reach, so that a living leader could not react.
  void forget() { roster_revision_ = 0; }

 private:
  std::int64_t roster_revision_ = 0;  // of the roster whose processes are all replaced; 0 if none
  Instant replaced_since_{};
};

}  // namespace conclave::election
