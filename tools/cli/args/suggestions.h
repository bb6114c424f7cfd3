#pragma once

#include <span>
#include <string>
#include <string_view>

#include "conclave/cli/args/spec.h"

namespace conclave::cli {

// Returns a suffix for the error about an unknown verb, such as "; did you mean lock?", or "". If
// `typed` is a subcommand, `group` is the word before it, such as "lease". Otherwise it is empty.
std::string suggested_verb(std::span<const Verb> verbs, std::string_view group,
                           std::string_view typed);
// Suggests a flag for a typo, or returns "". `typed` may look like "--tll", "-ttl" or "--tll=5".
std::string suggested_flag(std::span<const Flag> flags, std::string_view typed);

// If `typed` is a flag of flock, kubectl or Consul, returns advice such as "; for JSON, write -w
// json". Otherwise returns "". `verb` may be null. `typed` must not include "=VALUE".
std::string pointer_for_flag(const Verb* verb, std::string_view typed);
// -w means a timeout in flock, and "watch" in kubectl. If `value`, the word after -w, suggests that
// the user meant either, returns a sentence that names the right flag. Otherwise returns "".
std::string pointer_for_write_out(const Verb& verb, std::string_view value);

}  // namespace conclave::cli
