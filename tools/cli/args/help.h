#pragma once

#include <string>
#include <string_view>

#include "conclave/cli/args/spec.h"

namespace conclave::cli {

// In the place of a group, this word asks for the list of all commands: `conclave help all`.
inline constexpr std::string_view kAllCommands = "all";

// Parts of --help that the generated reference has, too.

// "-w, --write-out TEXT"
std::string flag_form(const Flag& flag);
// "conclave lock NAME [FLAGS] [-- COMMAND…]"
std::string usage_of(const Verb& verb);

}  // namespace conclave::cli
