#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/result.h"

// `tasks work -I TEXT`, which puts a task's id into the arguments of COMMAND. Pure.
namespace conclave::runner {

// Replaces each `placeholder` in the arguments. Text that the id brings along is left as it is.
void put_id(std::vector<std::string>& command, std::string_view placeholder, std::string_view id);

// `placeholder` is nullopt without -I. Errors: invalid_argument: an id would become code, -I has no
// effect, or COMMAND has a placeholder of xargs or GNU parallel that nothing replaces.
Result<void> check_placeholder(const std::vector<std::string>& command,
                               const std::optional<std::string>& placeholder);

}  // namespace conclave::runner
