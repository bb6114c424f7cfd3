#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/result.h"

namespace conclave::runner {

// Replaces each `placeholder` in the command's arguments with `id`. The id is inserted literally.
void put_id(std::vector<std::string>& command, std::string_view placeholder, std::string_view id);

// Whether put_id() would make an argument that the program may take for a flag. The arguments are
// safe if "--" stands directly before the first, or if a shell passes them to its code.
bool id_becomes_flag(const std::vector<std::string>& command, std::string_view placeholder,
                     std::string_view id);

// Validates `tasks work -I`. `placeholder` is nullopt if -I is not given. Fails with
// invalid_argument if an id would be run as code, if -I has no effect, or if COMMAND has a
// placeholder of xargs or GNU parallel that nothing replaces.
Result<void> check_placeholder(const std::vector<std::string>& command,
                               const std::optional<std::string>& placeholder);

}  // namespace conclave::runner
