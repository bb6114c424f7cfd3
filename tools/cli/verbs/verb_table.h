#pragma once

#include <span>

#include "conclave/cli/args/spec.h"

namespace conclave::cli {

// In the order of --help.
std::span<const Verb> all_verbs();

}  // namespace conclave::cli
