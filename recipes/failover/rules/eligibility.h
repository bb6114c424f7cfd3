#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/failover/stored/entries.h"

namespace conclave::election {

// Why the candidate never leads, whatever its health and its data, and even with --force. Returns
// Reason::none if it may lead. This uses the candidate's settings, not its published reason, which
// may be missing if the candidate has stopped or has not read the election yet.
Reason bar_to_leading(const Snapshot& snapshot, const Entry& entry);

// When a candidate must be able to lead. Each value also accepts the cases listed before it.
enum class When : std::uint8_t {
  now,          // the candidate is in the queue, or is about to join it
  soon,         // it may first wait for a better candidate
  if_forced,    // its data may be too old, which an operator can overrule
  after_pause,  // a pause may keep it out of the queue
  ever,         // it may be unhealthy, or not running
};
// Whether a candidate can lead, as the other candidates and the commands see it.
bool can_lead(const Snapshot& snapshot, const Entry& entry, When when);

// Whether the candidate is outside the queue, but could join it if an operator invited it.
bool may_enter(const Snapshot& snapshot, std::string_view entry_key);

// Whether `entry` is a `conclave elect` with nothing to run, in an election that chooses its leader
// by replication positions. That is usually a mistyped command, such as `conclave elect db pause`.
// Unlike a replica with --never-lead, a bystander takes no part in failsafe mode.
//
// While the present or last leader has no position, nobody is a bystander. So an election can move
// to hooks one host at a time.
bool is_bystander(const Snapshot& snapshot, const Entry& entry);

// Whether a queue key without a status key belongs to a lock. The owner of a lock never leads.
bool is_lock_key(std::string_view key, std::string_view value);
inline bool is_lock(const Place& place) {
  return !place.entry && is_lock_key(place.kv.key, place.kv.value);
}

// The sorted values of the running candidates that `own_value` might have to follow, now or after a
// failover. Candidates whose service is known to be failing are left out.
std::vector<std::string> possible_leaders(const Snapshot& snapshot, std::string_view own_value);

}  // namespace conclave::election
