#pragma once

#include <cstdint>
#include <mutex>
#include <string>
#include <vector>

#include "conclave/rollout/status/kept_services.h"
#include "conclave/rollout/stored/entries.h"

namespace conclave::rollout {

// A value of RolloutState::also_admissible; see rules/needs.h.
inline constexpr const char* kNeededByCanaries = "any drained host that a refused canary needs";
// The RolloutHost::activity of a host that has a permit, but has been silent since a restore.
inline constexpr const char* kRestoredActivity = "restored";

// A rollout's timers are keys that expire with a lease. etcd restarts all lease TTLs when its Raft
// leader changes, so a reader also measures each timer that it has seen on its own clock.
struct SeenTimers {
  std::mutex mutex;
  machine::TimerWatch watch;
};

Result<RolloutState> read_state(Store& store, const std::string& name, SeenTimers& timers);

// Computes the result of Rollout::status() without I/O. `kvs` holds all keys of the rollout.
// `snapshot` must have been built from those keys, and must have a plan.
RolloutState state_in(const Keys& keys, Snapshot snapshot, const std::vector<KeyValue>& kvs,
                      const KeptServices& services, std::int64_t now_ms);

}  // namespace conclave::rollout
