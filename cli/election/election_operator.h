#pragma once

#include <string>

#include "conclave/cli/verbs/context.h"

namespace conclave::cli {

// An operator's commands on elections. Each returns the exit status.

// --list; an empty `name`: all elections.
int list_elections(const Arguments& arguments, const std::string& name);
int hand_over_election(const Arguments& arguments, const std::string& name);

}  // namespace conclave::cli
