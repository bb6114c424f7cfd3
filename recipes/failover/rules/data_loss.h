#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "conclave/failover/stored/entries.h"

namespace conclave::election {

// Pure functions that compare replication positions. They prevent data loss in a hand-over, when
// paused failover is resumed, and after the store is restored from a backup.

// Whether `position` is more than `max_lag` below the position of the current or last leader.
bool exceeds_max_lag(const History& history, const Rank& position, const Rank& max_lag);

// Whether the successor has followed the demoted leader, and has reached that leader's final
// position. A successor without a status, such as etcdctl, reports no position, so it never has.
bool has_caught_up(const History& history, const std::optional<Entry>& successor,
                   const Rank& final_position);

// The moments at which Conclave asks whether a service has lost data. They differ in what is known
// about the service's past, and in what a false alarm costs.
enum class Occasion : std::uint8_t {
  re_election,          // the last leader campaigns again, without a maximum lag
  election_within_lag,  // any candidate campaigns, with a maximum lag
  resume,               // a pause is about to end
  upgrade,              // a rollout wants to restart the host of `keeper` during a pause
};

// Whether the service of `entry` has lost data that the service of `keeper` still has. This is the
// case if `keeper` is ahead, and `entry` is empty or has dropped below one of its earlier
// positions. Only Occasion::re_election uses `position_at_promotion`, which is empty if it is
// unknown.
bool has_lost_data_of(Occasion occasion, const History& history, const Entry& entry,
                      const Entry& keeper, const Rank& position_at_promotion = {});
// Returns the candidate with the most data among the keepers for which has_lost_data_of() is true.
const Entry* keeper_of_lost_data(Occasion occasion, const History& history,
                                 const std::map<std::string, Entry>& records, const Entry& entry);

// Describes a leader at the moment when an operator resumes failover. Its service has stayed
// promoted throughout the pause.
struct PausedLeader {
  Entry entry;
  Rank position;
  // The highest replication position among the followers. It was read before `position`.
  Rank best_follower;
  bool has_max_lag;
  bool position_moves;
};
// Whether the service that stayed promoted while failover was paused must not go on leading,
// because it has lost data, or because a follower has writes that it lacks.
bool paused_leader_lacks_data(const History& history, const std::map<std::string, Entry>& records,
                              const PausedLeader& leader);

// Whether only the leader's service reports that it wrote its data itself. Services with this
// report keep their data across a restart. So if the leader's position has dropped while failover
// was paused, an operator must have restored a backup on the leader.
bool is_only_writer(const std::map<std::string, Entry>& records, const History& history,
                    const Entry& leader);

// Returns why failover must stay paused, or "" if it is safe to resume. After resuming, all
// replicas copy the candidate with the most data among those that can lead. That is unsafe in two
// cases: this candidate has lost data that another candidate still has, or an operator has restored
// a backup on the leader during the pause, and the backup would be overwritten.
std::string why_data_would_be_lost(const Snapshot& snapshot);

// A wiped or restored store forgets recent leaders, so a stale replica can win. This looks for a
// leader that, when elected, was more than `max_lag` behind a forgotten leader. It marks the stale
// leader's term and all later terms as disputed. `merged` holds the terms in `stored` plus the
// terms that this process remembers.
void find_disputes(History& merged, const History& stored, std::int64_t max_lag);

}  // namespace conclave::election
