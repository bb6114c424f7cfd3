#pragma once

#include <filesystem>
#include <map>
#include <string>
#include <string_view>

#include "conclave/base/result.h"
#include "conclave/cli/args/parse.h"

// `conclave elect --database` abbreviates the recommended flags for a database. The parser expands
// it, so no other code knows of it. What it stands for is released like any flag.
namespace conclave::cli {

inline constexpr TextFlag kDatabaseFlag{"database", ValueKind::word};

// The values that the parser must set, by the name of their flag. There are none for a line
// without --database, or with an action such as --list. Errors: invalid_argument, naming the word
// that is wrong.
Result<std::map<std::string_view, std::string>> flags_of_database(const Arguments& arguments);

// The shipped hooks for `database` that belong to the program at the path `program`. If it has none
// of its own, the result is the folder of the packages, which may not exist.
std::filesystem::path shipped_hooks(const std::filesystem::path& program,
                                    std::string_view database);

}  // namespace conclave::cli
