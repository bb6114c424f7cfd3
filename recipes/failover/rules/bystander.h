#pragma once

#include "conclave/failover/stored/entries.h"

namespace conclave::election {

// Whether `entry` is a `conclave elect` with nothing to run, in an election that chooses its leader
// by replication positions. That is usually a mistyped command, such as `conclave elect db pause`.
// A bystander never leads, so failsafe mode needs no promise from it.
//
// While the present or last leader has no position, nobody is a bystander. So an election can move
// to hooks one machine at a time.
bool is_bystander(const Snapshot& snapshot, const Entry& entry);

}  // namespace conclave::election
