#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "conclave/rollout/plan/windows.h"
#include "conclave/rollout/stored/entries.h"

namespace conclave::rollout {

// The rules that decide whether a host gets a permit. These functions do no I/O. In their comments,
// "the host" is the one for which the snapshot was read (Snapshot::id).

// Returns the refusal if the host will never be admitted, however long it waits. Returns nullopt if
// waiting may help, or if the host already holds a permit that it may use.
std::optional<RolloutRefusal> final_refusal(const Keys& keys, const Snapshot& snapshot,
                                            const RolloutRequest& request);

// Returns one refusal for each of these conditions that is true: failures have stopped the rollout,
// the rollout is paused, `hold` excludes the host. The snapshot must have a plan.
std::vector<RolloutRefusal> stops(const Snapshot& snapshot);
// Returns all temporary reasons why the host is not admitted now, in the order of RolloutReason.
// RolloutPlan::keep_up is checked separately, in capacity.h. The snapshot must have a plan. If
// `is_needed` is true, the host is treated like a canary; see needs.h.
std::vector<RolloutRefusal> obstacles(const Snapshot& snapshot, const Windows& windows,
                                      const std::string& zone, std::int64_t now_ms,
                                      bool is_needed = false);
// Whether a brief snapshot omits permits that the rules need. Counting the permits is enough if the
// plan only limits their number, the oldest belongs to this plan, and no deadline has passed.
bool needs_all_permits(const Snapshot& snapshot, std::int64_t now_ms, bool waits);

// Returns the wait between waves. If the plan requires a second health check, the wait is at least
// one second, because hosts run that check when the wait's timer expires.
std::chrono::milliseconds soak_of(const RolloutPlan& plan);
// Whether hosts of the current wave must pass a second health check (RolloutPlan::recheck) before
// the next wave can start. The wave that covers the whole fleet needs no such check.
bool wave_needs_rechecks(const RolloutPlan& plan, const Tally& tally);
// Whether the host has upgraded, and the next wave is waiting for its second health check.
bool owes_recheck(const Snapshot& snapshot);
// Whether it is time for the second health checks: the current wave is full, its hosts have
// finished, and RolloutPlan::soak has passed. The snapshot must have a plan.
bool are_rechecks_due(const Snapshot& snapshot, std::int64_t now_ms);
// Whether the second health checks of the current wave are due and have missed their deadline.
bool are_rechecks_late(const Snapshot& snapshot, std::int64_t now_ms);

// Returns the canaries that have neither succeeded nor been skipped.
std::vector<std::string> canaries_due(const Snapshot& snapshot);
// Returns the index of the current wave, counted from 0. `sizes` is the plan's wave_sizes().
std::size_t present_wave(const std::vector<std::int64_t>& sizes, const Tally& tally);
// Returns a host that has missed the deadline of its upgrade or second health check, and that must
// still be counted as failed or have its permit revoked. Returns null if there is none.
const Holder* unsettled_holder(const Snapshot& snapshot, std::int64_t now_ms);

}  // namespace conclave::rollout
