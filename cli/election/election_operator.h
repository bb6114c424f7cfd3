#pragma once

#include <string>

#include "conclave/cli/verbs/context.h"

namespace conclave::cli {

// Errors: invalid_argument: NAME is missing, or flags of `elect` do not go together.
Result<void> check_election_flags(const Arguments& arguments);

// Adds to a refusal which rights priorities and hand-overs need.
Error with_election_rights(const std::string& name, Error error);

// An operator's commands on elections. Each returns the exit status.

// --list; an empty `name`: all elections.
int list_elections(const Arguments& arguments, const std::string& name);
int hand_over_election(const Arguments& arguments, const std::string& name);

}  // namespace conclave::cli
