#pragma once

#include <string>
#include <vector>

#include "conclave/cli/args/parse.h"

namespace conclave::cli {

// Returns hints if a valid command line probably does not do what its author meant, such as
// `conclave lock list`. The command still runs as written. `arguments` must name a verb.
std::vector<std::string> likely_mistakes(const Arguments& arguments);

// Returns a sentence that names the ETCDCTL_* variables which differ from the values in use, or "".
// The sentence may explain to a user why the store is unreachable. conclave ignores the variables,
// because a script may have set them for a different cluster.
std::string unread_variables(const Arguments& arguments, const Environment& environment);

}  // namespace conclave::cli
