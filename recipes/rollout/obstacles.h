#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "conclave/rollout/entries.h"
#include "conclave/rollout/windows.h"

namespace conclave::rollout {

// The rules of admission. Pure.

// Why the snapshot's host will not be admitted however long it waits; nullopt also if it holds a
// permit that it may use.
std::optional<RolloutRefusal> final_refusal(const Keys& keys, const Snapshot& snapshot,
                                            const RolloutRequest& request);

// The failure stop, the pause and the hold that keep the snapshot's host from starting. The
// snapshot must have a plan.
std::vector<RolloutRefusal> stops(const Snapshot& snapshot);
// Every reason that may pass for which the snapshot's host is not admitted now, in the order of
// RolloutReason, apart from those of capacity.h. The snapshot must have a plan.
std::vector<RolloutRefusal> obstacles(const Snapshot& snapshot, const Windows& windows,
                                      const std::string& zone, std::int64_t now_ms);

// The soak that is measured. Hosts that owe a recheck wait for the end of the soak's timer, so a
// plan with rechecks always has one.
std::chrono::milliseconds soak_of(const RolloutPlan& plan);
// Whether a host that succeeds now has to pass its check again before the next wave.
bool wave_needs_rechecks(const RolloutPlan& plan, const Tally& tally);
// Whether the snapshot's host is done, and the next wave waits for its recheck.
bool owes_recheck(const Snapshot& snapshot);
// Whether the present wave is full, has ended, and has soaked. The snapshot must have a plan.
bool are_rechecks_due(const Snapshot& snapshot, std::int64_t now_ms);
// Whether they are due, and the store has measured that the plan's deadline has passed since.
bool are_rechecks_late(const Snapshot& snapshot, std::int64_t now_ms);

// The canaries that have neither succeeded nor been skipped.
std::vector<std::string> canaries_due(const Snapshot& snapshot);
// The wave of the latest host that has begun, from 0.
std::size_t present_wave(const std::vector<std::int64_t>& sizes, const Tally& tally);
// A holder or a recheck that is past its deadline, and is not yet counted or released.
// Null: there is none.
const Holder* unsettled_holder(const Snapshot& snapshot, std::int64_t now_ms);

}  // namespace conclave::rollout
