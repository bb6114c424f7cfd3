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

// What to add to the complaint about a flag that flock, kubectl or Consul has: "; for JSON, write
// -w json", or nothing. `verb` is null if the line names none. `typed` has no "=VALUE".
std::string pointer_for_flag(const Verb* verb, std::string_view typed);
// In flock, -w limits the wait, and in kubectl it watches. Returns a sentence that names our flag
// for that if `value`, the word after -w, suggests such a meaning; otherwise nothing.
std::string pointer_for_write_out(const Verb& verb, std::string_view value);

}  // namespace conclave::cli
