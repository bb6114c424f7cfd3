#pragma once

#include <cstdint>
#include <mutex>
#include <string>
#include <vector>

#include "conclave/rollout/entries.h"
#include "conclave/rollout/kept_services.h"

namespace conclave::rollout {

// The timers that a reader has seen in its earlier reads. etcd restarts all timers when its Raft
// leader changes, so only a reader that remembers them can be sure to see them end.
struct SeenTimers {
  std::mutex mutex;
  machine::TimerWatch watch;
};

Result<RolloutState> read_state(Store& store, const std::string& name, SeenTimers& timers);

// Computes the result of Rollout::status(). Pure. `kvs` holds all keys of the rollout. `snapshot`
// must have been built from those keys, and must have a plan.
RolloutState state_in(const Keys& keys, Snapshot snapshot, const std::vector<KeyValue>& kvs,
                      const KeptServices& services, std::int64_t now_ms);

}  // namespace conclave::rollout
