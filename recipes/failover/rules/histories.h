#pragma once

#include <string>

#include "conclave/failover/stored/entries.h"

namespace conclave::election {

// A promotion may make a service count its position from zero again. Positions from before and
// after that promotion cannot be compared, so the service names the *history* in which its position
// counts. But a service may also rename a history without changing its data. These pure functions
// tell the two cases apart.

// Returns the latest name of the replication history that began in `term`, or "" if none began. If
// `entry` belongs to the term's leader, its name is used, as it may be newer than the stored name.
const std::string& history_of(const Term& term, const Entry& entry);
const Renumbering& renumbering_of(const Term& term, const Entry& entry);

// Whether the candidate's data is known to have diverged from the leader's. This is the case if the
// leader began a new history in `term`, and the candidate reports none of that history's names.
bool is_of_other_history(const Term& term, const Entry& entry);

// Whether the leader's service has gone back to the history id that it had before its promotion,
// and still has all its data from that time. A restart can cause this. `position` and `history` are
// the new reading, and `leader` holds the previous reading.
bool has_old_numbering(const Term& term, const Entry& leader, const Rank& position,
                       const std::string& history);

// Makes `name` the latest name of the history that the leader has begun.
void rename_history(Entry::LedTerm& led, const std::string& name);

}  // namespace conclave::election
