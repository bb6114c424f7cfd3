#pragma once

#include <cstdint>
#include <string>

#include "conclave/election/failover/stored/entries.h"

namespace conclave::election {

// What becomes of a leader whose machine a rollout has drained. The leader acts on this verdict,
// and the rollout's host waits for its outcome, so both ask the same function. Pure.
struct DrainVerdict {
  enum class Kind : std::uint8_t {
    none,       // the first in the queue is not drained
    hand_over,  // to `successor`
    wait,       // a hand-over or a promotion is under way, or a successor is getting ready
    stay,       // it is not moved
    failed,     // its hand-over has failed, and is not tried again under this drain
  };
  Kind kind = Kind::none;
  std::string why{};  // in words
  const Place* successor = nullptr;
};

DrainVerdict judge_drain(const Snapshot& snapshot, const Memory& memory);
// The same for the host that waits until its candidate with that key of Snapshot::drains is out of
// the way. `none` means that it is.
DrainVerdict judge_drain_of(const std::string& candidate, const Snapshot& snapshot,
                            const Memory& memory);

// The candidate to which a leader hands over that was elected as a last resort. It tries that once,
// and not against an operator's choice. Null: none.
const Place* relief_for_last_resort(const Snapshot& snapshot, const Memory& memory);

// The drain of the first in the queue. Null: it has none.
const Drain* drain_of_head(const Snapshot& snapshot);

}  // namespace conclave::election
