#pragma once

#include <string>
#include <vector>

#include "conclave/cli/args/parse.h"

namespace conclave::cli {

// Hints about a command line that is valid, but probably means something else to its author, such
// as `conclave lock list`. The line still does what it says. `arguments` must name a verb.
std::vector<std::string> likely_mistakes(const Arguments& arguments);

}  // namespace conclave::cli
