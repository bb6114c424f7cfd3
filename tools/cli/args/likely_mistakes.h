#pragma once

#include <string>
#include <vector>

#include "conclave/cli/args/parse.h"

namespace conclave::cli {

// Returns hints if a valid command line probably does not do what its author meant, such as
// `conclave lock list`. The command still runs as written. `arguments` must name a verb.
std::vector<std::string> likely_mistakes(const Arguments& arguments);

}  // namespace conclave::cli
