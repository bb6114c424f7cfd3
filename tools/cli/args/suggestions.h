#pragma once

#include <span>
#include <string>
#include <string_view>

#include "conclave/cli/args/spec.h"

namespace conclave::cli {

// What to add to the complaint about a word that is not known: "; did you mean lock?", or nothing.

// `group` is the first word ("lease") if `typed` is the second; otherwise empty.
std::string suggested_verb(std::span<const Verb> verbs, std::string_view group,
                           std::string_view typed);
// `typed` is as on the command line: "--tll", "-ttl", "--tll=5".
std::string suggested_flag(std::span<const Flag> flags, std::string_view typed);

}  // namespace conclave::cli
