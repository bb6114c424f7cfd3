#pragma once

#include <string>

#include "conclave/once/once.h"
#include "conclave/runner/supervisor/supervisor.h"

namespace conclave::runner {

// Implements `conclave once`: if the job is due, runs COMMAND and records how it ended.
Result<Outcome> run_job_if_due(SupervisorOptions options, const std::string& name,
                               const OnceOptions& job);

}  // namespace conclave::runner
