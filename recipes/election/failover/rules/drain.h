#pragma once

#include <cstdint>
#include <string>

#include "conclave/election/failover/stored/entries.h"

namespace conclave::election {

// What a leader does when a rollout has drained its host. The leader and the rollout both call
// decide_drain(), so they agree on whether a hand-over is to be expected.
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
// Tells a rollout whether to keep waiting for the drained `candidate` (a key of Snapshot::drains)
// to give up the leadership. Kind::none means that the wait is over.
DrainVerdict decide_drain_of(const std::string& candidate, const Snapshot& snapshot,
                             const Memory& memory);

// Returns a replacement for a leader that has ServiceNotes::is_last_resort set, or null. The leader
// tries this hand-over only once, and never if an operator has chosen that leader.
const Place* successor_of_last_resort(const Snapshot& snapshot, const Memory& memory);

// The Drain of the first candidate in the queue, or null if its host is not drained.
const Drain* drain_of_head(const Snapshot& snapshot);

}  // namespace conclave::election
