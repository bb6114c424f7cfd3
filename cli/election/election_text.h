#pragma once

#include <string>

#include "conclave/cli/format/json_value.h"
#include "conclave/election/election.h"

namespace conclave::cli {

// The lines of any queue, with host and priority at their ends.
std::string election_text(const ElectionStatus& status);
Json election_json(const ElectionStatus& status);

}  // namespace conclave::cli
