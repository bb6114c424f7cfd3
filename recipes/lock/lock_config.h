#pragma once

#include <string>
#include <vector>

#include "conclave/session/turn/turn_machine.h"

namespace conclave::locks {

// The turn of this process for the locks `names`, with the value that its keys get.
session::TurnConfig lock_config(const std::vector<std::string>& names, const std::string& label,
                                bool shared);

}  // namespace conclave::locks
