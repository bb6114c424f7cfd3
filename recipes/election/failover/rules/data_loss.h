#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "conclave/election/failover/stored/entries.h"

namespace conclave::election {

// Pure functions that compare replication positions. They prevent data loss in a hand-over, when
// paused failover is resumed, and after the store is restored from a backup.

// Whether `position` is more than `max_lag` below the position of the current or last leader.
bool exceeds_max_lag(const Memory& memory, const Rank& position, const Rank& max_lag);

// Whether the successor has all data of the demoted leader. False for a client such as etcdctl.
bool has_caught_up(const Memory& memory, const std::optional<Entry>& successor,
                   const Rank& final_position);

// The state of a leader that stayed promoted while an operator had paused failover, on resuming.
struct PausedLeader {
  Entry entry;
  Rank position;
  Rank best_follower;  // the followers' highest replication position, sampled before `position`
  bool has_max_lag;
  bool position_moves;
};
// Whether the service that stayed promoted while failover was paused must not go on leading,
// because it has lost data, or because a follower has writes that it lacks.
bool paused_leader_lacks_data(const Memory& memory, const std::map<std::string, Entry>& records,
                              const PausedLeader& leader);

// Whether the leader's service, and no follower, reports that it wrote its data itself. If such a
// leader lacks data after failover was paused, an operator must have restored a backup on it.
bool is_only_writer(const std::map<std::string, Entry>& records, const Memory& memory,
                    const Entry& leader);

// Returns why failover must stay paused, or "" if it is safe to resume. Resuming makes all replicas
// copy the best candidate. That is unsafe if this candidate has lost data that another still has,
// or if it would overwrite a backup that an operator has restored on the leader during the pause.
std::string why_data_would_be_lost(const Snapshot& snapshot);

// A wiped or restored store forgets recent leaders, so it can let a stale replica win. This finds a
// leader elected more than `max_lag` behind a forgotten one, and marks its term and all later terms
// as disputed. `merged` is the history in `stored` plus the terms that this process remembers.
void find_disputes(Memory& merged, const Memory& stored, std::int64_t max_lag);

}  // namespace conclave::election
