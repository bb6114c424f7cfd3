#pragma once

#include <string>
#include <vector>

#include "conclave/cli/format/json_value.h"
#include "conclave/election/election.h"

namespace conclave::cli {

// Formats the candidates like queue_text(), and appends each candidate's host and priority.
std::string election_text(const ElectionStatus& status);
// Formats a table for people, with one row per candidate and any problems below the rows.
std::string election_table(const ElectionStatus& status);
Json election_json(const ElectionStatus& status);

std::string history_text(const std::vector<TermRecord>& terms);
Json history_json(const std::string& name, const std::vector<TermRecord>& terms);

}  // namespace conclave::cli
