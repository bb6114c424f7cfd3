#pragma once

#include <string>

#include "conclave/runner/permit/semaphore_host.h"
#include "conclave/runner/permit/settling.h"

namespace conclave::runner {

struct SemaphoreRunOptions : PermitRunOptions, SemaphoreHostOptions {};

// Implements `conclave semaphore NAME -- COMMAND`. Call it while the process has one thread.
Result<Outcome> run_with_permit(SemaphoreRunOptions options);

// Returns why a contender has to wait for its permit, such as "3 of 3 held, the oldest by
// web-1:4711 (apt), 12 min" or "frozen: 2 have failed".
std::string obstacle_text(const SemaphoreState& state, const PermitOptions& asked);
// Returns a waiter's message, such as "waiting for upgrades: 3 of 3 held, …; you are 2nd".
std::string waiting_text(const std::string& name, const PermitWait& wait,
                         const PermitOptions& asked);

}  // namespace conclave::runner
