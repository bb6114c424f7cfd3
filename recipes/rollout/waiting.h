#pragma once

#include <cstdint>
#include <string>

#include "conclave/machine/operation.h"
#include "conclave/rollout/entries.h"

// Where a host waits for a permit, and for which time of day. Pure.
namespace conclave::rollout {

// What a host's tickets begin with; higher ranks go first. `is_exempt`: from keep_up. `yields`:
// keep_up has kept the host out although no host was at work.
std::string queue_rank(const Snapshot& snapshot, bool is_exempt, bool yields);

// A host's key in one queue: that of its zone, or the gate.
struct QueueTicket {
  struct Place {
    bool taken = false;
    std::string ahead{};  // the key before ours, or the last one if we are not in the queue
  };

  std::string queue{};  // the prefix of its keys; empty: the host has no zone
  std::string key{};    // empty until the host enters

  Get request(const std::string& rank) const;
  Place place_in(const OpResult& answer) const;
};

// Rings at a time of the wall clock, which may be set meanwhile.
class WallClockAlarm {
 public:
  // 0: never.
  void set(machine::Clocks clocks, std::int64_t time_ms);
  void cancel() { check_at_ = Instant::max(); }
  // Call it at timer(). It also rings if the clock was set back, perhaps into an earlier window.
  bool rings(machine::Clocks clocks);
  Instant timer() const { return check_at_; }

 private:
  std::int64_t time_ms_ = 0;
  machine::Clocks set_at_{};
  Instant check_at_ = Instant::max();
};

}  // namespace conclave::rollout
