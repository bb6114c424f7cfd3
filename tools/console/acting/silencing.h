#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/console/reading/store_state.h"
#include "conclave/store/store.h"

namespace conclave::console {

// Parses a duration such as "7d". It must be from one second to one year. Errors: invalid_argument.
Result<std::chrono::milliseconds> silence_duration(const std::string& text);

// Silences the problem `id` from `findings`, replacing any earlier silence. Only the author and the
// reason of `silence` are used. The call blocks. Errors: invalid_argument for a reason that is not
// one line; not_found if the problem is absent or cannot be silenced; store errors.
Result<Silence> add_silence(Store& store, const std::vector<Finding>& findings, const ProblemId& id,
                            Silence silence, std::chrono::milliseconds duration);

// Ends a silence early. It blocks. Errors: not_found; any error of the write.
Result<void> expire_silence(Store& store, const ProblemId& id);

}  // namespace conclave::console
