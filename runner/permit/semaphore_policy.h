#pragma once

#include "conclave/runner/permit/permit_acquirer.h"

namespace conclave::runner {

// Runs the COMMAND of `conclave semaphore` under a permit. Call it while the process has one
// thread.
Result<Outcome> run_with_permit(const SemaphoreRunOptions& options);

}  // namespace conclave::runner
