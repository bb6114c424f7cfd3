#pragma once

#include <filesystem>
#include <map>
#include <string>
#include <string_view>

#include "conclave/base/result.h"
#include "conclave/cli/args/parse.h"

// `conclave elect --database` is shorthand for the recommended flags for a database. Only the
// parser knows it. Its expansion must stay compatible between releases, like any other flag.
namespace conclave::cli {

inline constexpr TextFlag kDatabaseFlag{"database", ValueKind::word};

// Returns the flag values that --database implies, by flag name. Returns none without --database,
// or with an action such as --list. Errors: invalid_argument, naming the wrong argument.
Result<std::map<std::string_view, std::string>> flags_of_database(const Arguments& arguments);

// Returns the folder of the hooks for `database` that were installed with the executable `program`.
// If there is no such folder, returns the packages' folder, which may not exist.
std::filesystem::path shipped_hooks(const std::filesystem::path& program,
                                    std::string_view database);

}  // namespace conclave::cli
