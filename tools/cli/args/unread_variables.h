#pragma once

#include <string>

#include "conclave/cli/args/parse.h"

namespace conclave::cli {

// etcdctl's variables, such as ETCDCTL_ENDPOINTS, are not read: a script that
// has them set for another cluster must not take its locks there. But who expects them to count
// should learn why the store cannot be reached.
//
// Returns a sentence that names them; empty if none is set to something else than what is used.
std::string unread_variables(const Arguments& arguments, const Environment& environment);

}  // namespace conclave::cli
