#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/console/reading/store_state.h"
#include "conclave/store/store.h"

// Creates and removes silences, for both the command line and the console.
namespace conclave::console {

// Parses a duration such as "7d". It must be from one second to one year. Errors: invalid_argument.
Result<std::chrono::milliseconds> silence_duration(const std::string& text);

// Silences problem `id` as it appears in `findings`, replacing any earlier silence. `silence` gives
// only the author and the reason. It blocks. Errors: invalid_argument if the reason is not one line
// of text; not_found if the problem is absent or cannot be silenced; any error of the write.
Result<Silence> add_silence(Store& store, const std::vector<Finding>& findings, const ProblemId& id,
                            Silence silence, std::chrono::milliseconds duration);

// Ends a silence early. It blocks. Errors: not_found; any error of the write.
Result<void> expire_silence(Store& store, const ProblemId& id);

}  // namespace conclave::console
