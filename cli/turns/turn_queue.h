#pragma once

#include <string>

#include "conclave/cli/verbs/context.h"

namespace conclave::cli {

// For an action, such as "--list", that prints only text or JSON. Errors: invalid_argument.
Result<bool> wants_json(const Arguments& arguments, const std::string& action);

// Takes the turn from the holder whose fence --break names. If another holds it by now, nothing is
// changed. Returns the exit status.
int break_holder(const Arguments& arguments, const std::string& name);

}  // namespace conclave::cli
