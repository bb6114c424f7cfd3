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

// What a leader knows when paused failover is resumed, once it has read its position again.
struct PausedLeader {
  Entry entry;
  Rank position;
  Rank best_follower;  // the highest position of any follower, noted before `position` was read
  bool has_max_lag;
  bool position_moves;
};
// Whether the paused leader's service has lost data, or another service has accepted writes.
bool paused_leader_lacks_data(const Memory& memory, const std::map<std::string, Entry>& records,
                              const PausedLeader& leader);

// Whether the paused leader has written its data itself, and no follower was promoted by hand. If
// such a leader lacks data, an operator must have restored a backup on it.
bool is_only_writer(const std::map<std::string, Entry>& records, const Memory& memory,
                    const Entry& leader);

// Returns why failover must stay paused, or "" if it is safe to resume. On resuming, all followers
// copy the new leader. That is unsafe if the best candidate has lost data that another candidate
// still has, or if it would overwrite a backup that an operator has restored on the paused leader.
std::string why_data_would_be_lost(const Snapshot& snapshot);

// Call this after Memory::merge() has added terms that the store had lost. If a leader was elected
// meanwhile with a lag above `max_lag`, its term and the later terms are marked as disputed.
void find_disputes(Memory& merged, const Memory& stored, std::int64_t max_lag);

}  // namespace conclave::election
