#pragma once

#include <string>

#include "conclave/cli/args/parse.h"

namespace conclave::cli {

// Returns a sentence that names the ETCDCTL_* variables which differ from the values in use, or "".
// It tells a user who expects these variables to work why the store is unreachable. conclave
// ignores them, so that a script which set them for another cluster does not take its locks there.
std::string unread_variables(const Arguments& arguments, const Environment& environment);

}  // namespace conclave::cli
