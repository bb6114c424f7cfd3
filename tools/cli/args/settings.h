#pragma once

#include <span>
#include <string>

#include "conclave/cli/args/parse.h"

namespace conclave::cli {

// Like parse_arguments(), but takes what is missing from the machine's settings file. If the
// settings leave open which cluster or namespace is meant, it sets Arguments::settings_error, so
// that a verb which connects nowhere still works. Errors: also io, if a value in the file is wrong.
Result<Arguments> parse_with_settings(std::span<const std::string> words,
                                      std::span<const Verb> verbs, const Environment& environment);

}  // namespace conclave::cli
