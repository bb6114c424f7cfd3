#pragma once

#include <functional>
#include <string>

#include "conclave/store/store.h"

namespace conclave::election {

// A program may run one election for each job, so a finished election must not leave keys for ever.
//
// If no candidate is running and nothing in the election's keys could decide who leads next, this
// moves the keys to a lease of an hour. Until then the history can be read, and a new candidate
// takes the keys off the lease by writing them. It makes one attempt, and calls `done` within a
// second. Call it in a task of the store's executor, after the caller's own entry is gone: of
// several candidates that end together, the last one then finds no entry.
void expire_leftovers(Store& store, const std::string& name, std::function<void()> done);

}  // namespace conclave::election
