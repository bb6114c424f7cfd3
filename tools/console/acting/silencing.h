#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/console/reading/store_state.h"
#include "conclave/store/store.h"

// Writes and removes silences, for the command and the console.
namespace conclave::console {

// From a text such as "7d". Errors: invalid_argument: it is not from one second to a year.
Result<std::chrono::milliseconds> silence_duration(const std::string& text);

// Silences the problem as `findings` have it, and replaces its earlier silence. Only the author and
// the reason of `silence` count. Blocks. Errors: invalid_argument: the reason is empty or no line
// of text; not_found: `findings` have no such problem that can be silenced; those of a write.
Result<Silence> add_silence(Store& store, const std::vector<Finding>& findings, const ProblemId& id,
                            Silence silence, std::chrono::milliseconds duration);

// Ends a silence early. Blocks. Errors: not_found; those of a write.
Result<void> expire_silence(Store& store, const ProblemId& id);

}  // namespace conclave::console
