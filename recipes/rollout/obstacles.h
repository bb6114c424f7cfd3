#pragma once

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

// Every reason that may pass for which the snapshot's host is not admitted now, in the order of
// RolloutReason. The snapshot must have a plan.
std::vector<RolloutRefusal> obstacles(const Snapshot& snapshot, const Windows& windows,
                                      const std::string& zone, std::int64_t now_ms);

// The canaries that have neither succeeded nor been skipped.
std::vector<std::string> canaries_due(const Snapshot& snapshot);
// The wave of the latest host that has begun, from 0.
std::size_t present_wave(const std::vector<std::int64_t>& sizes, const Tally& tally);
// A holder that is past its deadline, and still has to be counted or released; null: none.
const Holder* unsettled_holder(const Snapshot& snapshot, std::int64_t now_ms);

}  // namespace conclave::rollout
