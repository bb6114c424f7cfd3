#pragma once

#include "conclave/cli/verbs/context.h"
#include "conclave/runner/supervisor/supervisor.h"

namespace conclave::cli {

// Reads the flags that the supervised verbs share, as far as the verb has them. `arguments` must
// outlive the result. Errors: invalid_argument, naming the flag.
Result<runner::SupervisorOptions> supervisor_options(const Arguments& arguments);

// Prints the error of a supervised verb, if it has one, and returns the exit status.
int finish(const Arguments& arguments, const Result<runner::Outcome>& outcome);

}  // namespace conclave::cli
