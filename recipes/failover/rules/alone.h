#pragma once

#include <cstdint>
#include <string>

#include "conclave/failover/stored/entries.h"

namespace conclave::election {

// Rules for a leader that acknowledges writes with fewer copies than --copies says, because an
// operator has used --go-alone or has changed the service's settings. Such writes are called
// *unreplicated*. holders.h decides who may lead after that leader.

// Whether the leader's service may acknowledge a write that fewer than `copies` servers have. If
// its hooks report no number of copies, a report of `last-resort` counts as too few.
bool commits_with_too_few(const ServiceNotes& notes, std::int64_t copies);
// Whether the leader has more replicas that acknowledge writes than the election has other
// candidates. A write may then be on no candidate except the leader.
inline bool has_unknown_replica(const ServiceNotes& notes, std::int64_t candidates) {
  return notes.acknowledgers > 0 && notes.acknowledgers >= candidates;
}
// Whether the candidate, as leader, may have acknowledged writes that too few replicas have.
bool has_unreplicated_writes(const Entry& entry);

// Whether the stored --go-alone request still applies. The request stays valid if the same leader
// is re-elected, and lapses when another candidate is promoted.
bool is_asked_to_go_alone(const Snapshot& snapshot, const History& history);
// Returns why --go-alone must be refused, or "" if it is allowed. Requires an elected leader.
std::string why_not_alone(const Snapshot& snapshot);
// Returns the name of a candidate that could be promoted although it lacks the unreplicated writes
// of `leader`, or "" if there is no such candidate.
std::string candidate_ignoring_copies(const Snapshot& snapshot, const Entry& leader);

// How many healthy replicas follow the present leader, and have reported at least `position`.
std::int64_t count_replicas_at(const Snapshot& snapshot, const History& history,
                               std::int64_t position);

}  // namespace conclave::election
