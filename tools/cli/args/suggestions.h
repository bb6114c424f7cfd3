#pragma once

#include <span>
#include <string>
#include <string_view>

#include "conclave/cli/args/spec.h"

namespace conclave::cli {

// Returns a suffix for the error about an unknown verb, such as "; did you mean lock?", or "".
// `group` is the word before a subcommand, such as "lease", and is empty for a top-level verb.
std::string suggested_verb(std::span<const Verb> verbs, std::string_view group,
                           std::string_view typed);
// Suggests a flag for a typo, or returns "". `typed` may look like "--tll", "-ttl" or "--tll=5".
std::string suggested_flag(std::span<const Flag> flags, std::string_view typed);

}  // namespace conclave::cli
