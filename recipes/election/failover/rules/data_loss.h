#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "conclave/election/failover/stored/entries.h"

namespace conclave::election {

// The rules that compare positions, so that a hand-over, the end of a pause or a restore of the
// store loses no data. Pure.

// Whether `position` is too far below that of the present or the last leader.
bool exceeds_max_lag(const Memory& memory, const Rank& position, const Rank& max_lag);

// Whether the successor of a hand-over has all that the demoted leader had. A foreign successor has
// no entry.
bool has_caught_up(const Memory& memory, const std::optional<Entry>& successor,
                   const Rank& final_position);

// What a leader knows at the end of a pause, once it has read its position again.
struct PausedLeader {
  Entry entry;
  Rank position;
  Rank best_follower;  // taken before `position` was read
  bool has_max_lag;
  bool position_moves;
};
// Whether the service has come back without its data, or another one has taken writes.
bool paused_leader_lacks_data(const Memory& memory, const std::map<std::string, Entry>& records,
                              const PausedLeader& leader);

// Whether the paused leader has a history of its own, and no follower was promoted by hand. If it
// lacks data all the same, an operator has restored it.
bool is_only_writer(const std::map<std::string, Entry>& records, const Memory& memory,
                    const Entry& leader);

// The others copy whoever leads after the pause. So the pause must not end while the best candidate
// that could lead has lost data which another one still has, nor if that would undo a restore of
// the leader. Empty: it can end.
std::string why_data_would_be_lost(const Snapshot& snapshot);

// After Memory::merge() has added terms that `stored` lacks, marks the later ones as disputed if
// the first of those began more than `max_lag` behind.
void find_disputes(Memory& merged, const Memory& stored, std::int64_t max_lag);

}  // namespace conclave::election
