#pragma once

#include <functional>
#include <string>

#include "conclave/store/store.h"

namespace conclave::election {

// Lets a finished election's keys expire, since a program may run one election for each job.
//
// If no candidate is running and the election's keys cannot affect who leads next, this moves them
// to a lease of one hour. Until then the history can be read, and a new candidate takes the keys
// off the lease by writing them. This makes one attempt, and calls `done` within a second. Call it
// on the store's executor after deleting the caller's own status key, so that the last of several
// exiting candidates sees that nobody is running.
void expire_leftovers(Store& store, const std::string& name, std::function<void()> done);

}  // namespace conclave::election
