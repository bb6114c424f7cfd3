#pragma once

#include <string>
#include <string_view>

#include "conclave/cli/args/spec.h"

namespace conclave::cli {

// `conclave help all` lists all commands. This word takes the place of a group's name.
inline constexpr std::string_view kAllCommands = "all";

// Returns a flag as --help and the generated reference show it: "-w, --write-out TEXT".
std::string flag_form(const Flag& flag);
std::string usage_of(const Verb& verb);
// Returns the table of exit statuses for --help. `holding` adds the statuses of verbs that run a
// command, such as `lock` and `elect`. `reporting` adds status 2, which only `status` uses.
std::string exit_status_help(bool holding, bool reporting = true);

}  // namespace conclave::cli
