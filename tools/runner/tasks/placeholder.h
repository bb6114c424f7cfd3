#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/result.h"

// `tasks work -I TEXT`, which puts a task's id into the arguments of COMMAND. Pure.
namespace conclave::runner {

// Replaces each `placeholder` in the arguments. Text that the id brings along is left as it is.
void put_id(std::vector<std::string>& command, std::string_view placeholder, std::string_view id);

// Errors: invalid_argument: no argument has the placeholder, or an id would become code.
Result<void> check_placeholder(const std::vector<std::string>& command,
                               const std::string& placeholder);

// Returns a warning if COMMAND has a placeholder of xargs or GNU parallel that nothing replaces.
// `placeholder` is empty if -I is not given.
std::string warning_of_braces(const std::vector<std::string>& command,
                              const std::string& placeholder);

}  // namespace conclave::runner
