#pragma once

#include <string>

#include "conclave/runner/exit_status.h"

namespace conclave::cli {

// The table for --help. `holding` adds the statuses that only `lock` and `elect` have, and
// `reporting` adds the one that only `status` has.
std::string exit_status_help(bool holding, bool reporting = true);

}  // namespace conclave::cli
