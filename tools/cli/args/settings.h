#pragma once

#include <span>
#include <string>

#include "conclave/cli/args/parse.h"

namespace conclave::cli {

// Like parse_arguments(), but takes what is missing from the machine's settings file. Explicit
// endpoints turn the whole file off, so that its credentials go to no other cluster. Errors: also
// io, if the file is wrong.
Result<Arguments> parse_with_settings(std::span<const std::string> words,
                                      std::span<const Verb> verbs, const Environment& environment);

}  // namespace conclave::cli
