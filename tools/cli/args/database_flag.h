#pragma once

#include <filesystem>
#include <map>
#include <string>
#include <string_view>

#include "conclave/base/result.h"
#include "conclave/cli/args/parse.h"

// `conclave elect --database` is shorthand for a database's recommended flags. The parser expands
// it, and no other code knows it. Like any flag, it must keep its meaning between releases.
namespace conclave::cli {

inline constexpr TextFlag kDatabaseFlag{"database", ValueKind::word};

// Returns the flag values that --database implies, by flag name. Returns none without --database,
// or with an action such as --list. Errors: invalid_argument, naming the wrong argument.
Result<std::map<std::string_view, std::string>> flags_of_database(const Arguments& arguments);

// Returns the folder of `database`'s hooks that was installed with the executable `program`. If it
// is missing, returns the path where the system packages install the hooks, which may not exist.
std::filesystem::path shipped_hooks(const std::filesystem::path& program,
                                    std::string_view database);

}  // namespace conclave::cli
