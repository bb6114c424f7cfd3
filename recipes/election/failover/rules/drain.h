#pragma once

#include <cstdint>
#include <string>

#include "conclave/election/failover/stored/entries.h"

namespace conclave::election {

// What a leader does when a rollout has drained its machine. The leader acts on this verdict and
// the rollout waits for the outcome, so both call the same pure function.
struct DrainVerdict {
  enum class Kind : std::uint8_t {
    none,       // the first candidate in the queue is not drained
    hand_over,  // the leader hands over to `successor`
    wait,       // a hand-over or a promotion is under way, or a successor is getting ready
    stay,       // the leader keeps leading
    failed,     // the hand-over has failed, and is not retried during this drain
  };
  Kind kind = Kind::none;
  std::string why{};  // for display
  const Place* successor = nullptr;
};

DrainVerdict decide_drain(const Snapshot& snapshot, const Memory& memory);
// The verdict for a rollout that waits until `candidate`, a key of Snapshot::drains, does not lead.
// `none` means that the wait is over.
DrainVerdict decide_drain_of(const std::string& candidate, const Snapshot& snapshot,
                             const Memory& memory);

// The successor for a leader that was elected only as a last resort, or null. The leader tries to
// hand over once, and not at all if an operator has chosen it.
const Place* successor_of_last_resort(const Snapshot& snapshot, const Memory& memory);

// Null unless the first candidate in the queue is on a drained machine.
const Drain* drain_of_head(const Snapshot& snapshot);

}  // namespace conclave::election
