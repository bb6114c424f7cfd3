#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "conclave/rollout/entries.h"
#include "conclave/rollout/windows.h"

namespace conclave::rollout {

// The rules that decide whether a host is admitted. "The host" is Snapshot::id. Pure.

// Returns the refusal if the host will never be admitted, however long it waits. Returns nullopt if
// waiting may help, or if the host already holds a permit that it may use.
std::optional<RolloutRefusal> final_refusal(const Keys& keys, const Snapshot& snapshot,
                                            const RolloutRequest& request);

// Returns a refusal for each of these that applies: a stop after failures, a pause, and a hold on
// the host. The snapshot must have a plan.
std::vector<RolloutRefusal> stops(const Snapshot& snapshot);
// Returns all temporary reasons why the host is not admitted now, in the order of RolloutReason.
// The rule keep_up is left to capacity.h. The snapshot must have a plan.
std::vector<RolloutRefusal> obstacles(const Snapshot& snapshot, const Windows& windows,
                                      const std::string& zone, std::int64_t now_ms);

// Returns the duration of the soak's timer. Hosts wait for that timer before their recheck, so a
// plan with rechecks has a soak of at least one second.
std::chrono::milliseconds soak_of(const RolloutPlan& plan);
// Whether a host that succeeds now has to pass a recheck before the next wave opens.
bool wave_needs_rechecks(const RolloutPlan& plan, const Tally& tally);
// Whether the host is done, and the next wave is waiting for the host's recheck.
bool owes_recheck(const Snapshot& snapshot);
// Whether the current wave is full and finished, and its soak is over. The snapshot needs a plan.
bool are_rechecks_due(const Snapshot& snapshot, std::int64_t now_ms);
// Whether the rechecks are due, and the store's timer for their deadline has run out.
bool are_rechecks_late(const Snapshot& snapshot, std::int64_t now_ms);

// Returns the canaries that have neither succeeded nor been skipped.
std::vector<std::string> canaries_due(const Snapshot& snapshot);
// Returns the index, from 0, of the wave in which the latest host has started.
std::size_t present_wave(const std::vector<std::int64_t>& sizes, const Tally& tally);
// Returns an overdue permit or recheck that still has to be counted as a failure or released.
// Returns null if there is none.
const Holder* unsettled_holder(const Snapshot& snapshot, std::int64_t now_ms);

}  // namespace conclave::rollout
