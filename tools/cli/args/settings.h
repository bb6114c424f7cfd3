#pragma once

#include <span>
#include <string>

#include "conclave/cli/args/parse.h"

namespace conclave::cli {

// Like parse_arguments(), but fills in missing values from the host's settings file. If the
// cluster or the namespace is ambiguous, it sets Arguments::settings_error instead of failing, so
// that verbs which never connect still work. Fails with `io` if a value in the file is invalid.
Result<Arguments> parse_with_settings(std::span<const std::string> words,
                                      std::span<const Verb> verbs, const Environment& environment);

}  // namespace conclave::cli
