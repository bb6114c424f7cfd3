#pragma once

#include <optional>

#include "conclave/base/error.h"
#include "conclave/cli/args/parse.h"
#include "conclave/console/reading/section.h"

namespace conclave::cli {

// The recipe of which this verb's first operand names an item; nullopt: none.
std::optional<console::Section> recipe_section_of(const Verb& verb);

// To the error "permission denied", adds the command that grants the rights that the user needs for
// this verb. Returns other errors unchanged.
Error with_needed_rights(const Arguments& arguments, Error error);

}  // namespace conclave::cli
