#pragma once

#include <string>

#include "conclave/cli/format/json_value.h"
#include "conclave/console/reading/store_state.h"

namespace conclave::cli {

// Returns the operands of `conclave silence` that identify the problem, quoted for a shell.
std::string problem_text(const console::ProblemId& id);
// Returns a text such as "silenced by ann@web-1 until 2027-01-11 03:23 UTC: the disks are ordered".
std::string silence_text(const console::Silence& silence);
Json with_silence(Json out, const console::Silence& silence);
// Returns what the finding's text is about, such as "rollout os".
std::string subject_of(const console::Finding& finding);
Json finding_json(const console::Finding& finding);

}  // namespace conclave::cli
