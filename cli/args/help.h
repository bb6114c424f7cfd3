#pragma once

#include <string>

#include "conclave/cli/args/spec.h"

namespace conclave::cli {

// Parts of --help that the generated reference has, too.

// "-w, --write-out TEXT"
std::string flag_form(const Flag& flag);
// "conclave lock NAME [FLAGS] [-- COMMAND…]"
std::string usage_of(const Verb& verb);

}  // namespace conclave::cli
