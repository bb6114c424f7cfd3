#pragma once

#include <string>

#include "conclave/cli/verbs/context.h"

namespace conclave::cli {

// The operator's commands on the queue of a lock or an election. Each returns the exit status.

// Prints the holder and those who wait.
int list_queue(const Arguments& arguments, const std::string& name);

// Takes the turn from the holder whose fence --break names. If another holds it by now, nothing is
// changed.
int break_holder(const Arguments& arguments, const std::string& name);

}  // namespace conclave::cli
