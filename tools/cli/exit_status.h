#pragma once

#include <string>

#include "conclave/runner/exit_status.h"

namespace conclave::cli {

// Returns the table of exit statuses for --help. `holding` adds the statuses of verbs that run a
// command, such as `lock` and `elect`. `reporting` adds status 2, which only `status` uses.
std::string exit_status_help(bool holding, bool reporting = true);

}  // namespace conclave::cli
