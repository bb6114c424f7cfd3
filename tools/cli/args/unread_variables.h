#pragma once

#include <string>

#include "conclave/cli/args/parse.h"

namespace conclave::cli {

// conclave ignores etcdctl's variables, such as ETCDCTL_ENDPOINTS, because a script that has set
// them for another cluster must not take its locks there. A user who expects them to work needs to
// learn why the store is unreachable. So this function returns a sentence that names the ignored
// variables, or "" if none of them differs from the value in use.
std::string unread_variables(const Arguments& arguments, const Environment& environment);

}  // namespace conclave::cli
