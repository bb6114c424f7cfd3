#pragma once

#include <cstdint>
#include <string>

#include "conclave/failover/stored/entries.h"

namespace conclave::election {

// What a leader does when a rollout wants its host out of service (drains it). The leader and the
// rollout both call decide_drain(), so they agree on whether a hand-over is to be expected.
struct DrainVerdict {
  enum class Kind : std::uint8_t {
    none,  // no rollout wants the leader's host out of service
    hand_over,
    wait,  // the leader is already changing, or a replica will soon be able to take over
    stay,
    // The hand-over has failed. It is retried only if a rollout asks for the host again.
    failed,
  };
  Kind kind = Kind::none;
  std::string why{};
  const Place* successor = nullptr;
};

DrainVerdict decide_drain(const Snapshot& snapshot, const History& history);
// Tells a rollout, which wants to take the host of `candidate` out of service, whether to keep
// waiting for that candidate to give up the leadership. Kind::none means that the wait is over.
DrainVerdict decide_drain_of(const std::string& candidate, const Snapshot& snapshot,
                             const History& history);

// If the leader was elected as a last resort, returns the candidate to hand over to, or null. The
// leader tries only once. A leader with unreplicated writes, or chosen by an operator, stays.
const Place* relief_for_last_resort(const Snapshot& snapshot, const History& history);

// Non-null if a rollout wants the host of the first candidate in the queue out of service.
const Drain* drain_of_head(const Snapshot& snapshot);

}  // namespace conclave::election
