#pragma once

#include <string>
#include <vector>

#include "conclave/cli/format/json_value.h"
#include "conclave/election/election.h"

namespace conclave::cli {

// The lines of any queue, with host and priority at their ends.
std::string election_text(const ElectionStatus& status);
Json election_json(const ElectionStatus& status);

// A table with a heading, and one line for each term.
std::string history_text(const std::vector<TermRecord>& terms);
Json history_json(const std::string& name, const std::vector<TermRecord>& terms);

}  // namespace conclave::cli
