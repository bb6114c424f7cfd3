#pragma once

#include <cstdint>
#include <mutex>
#include <string>
#include <vector>

#include "conclave/rollout/entries.h"
#include "conclave/rollout/kept_services.h"

namespace conclave::rollout {

// The timers that a reader has seen in its earlier reads. etcd starts all timers again when its
// Raft leader changes, so only a reader that remembers them can be sure to see their end.
struct SeenTimers {
  std::mutex mutex;
  machine::TimerWatch watch;
};

// As Rollout::status().
Result<RolloutState> read_state(Store& store, const std::string& name, SeenTimers& timers);

// What Rollout::status() makes of its reads. Pure. `kvs` has all keys of the rollout, and
// `snapshot` was read from them and has a plan.
RolloutState state_in(const Keys& keys, Snapshot snapshot, const std::vector<KeyValue>& kvs,
                      const KeptServices& services, std::int64_t now_ms);

}  // namespace conclave::rollout
