#pragma once

#include <cstdint>
#include <vector>

#include "conclave/rollout/entries.h"

namespace conclave::rollout {

// What Rollout::status() makes of its reads. Pure. `kvs` has all keys of the rollout, and
// `snapshot` was read from them and has a plan. `services` is the answer to Capacity::request().
RolloutState state_in(const Keys& keys, Snapshot snapshot, const std::vector<KeyValue>& kvs,
                      const Result<TxnResult>& services, std::int64_t now_ms);

}  // namespace conclave::rollout
