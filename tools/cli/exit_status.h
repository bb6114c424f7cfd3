#pragma once

#include <string>

#include "conclave/runner/exit_status.h"

namespace conclave::cli {

// The table for --help. `holding`: with the statuses that only `lock` and `elect` have.
std::string exit_status_help(bool holding);

}  // namespace conclave::cli
