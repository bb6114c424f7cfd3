#pragma once

#include <string>

#include "conclave/base/error.h"
#include "conclave/cli/args/parse.h"

namespace conclave::cli {

// To the error "permission denied", adds the command that grants the rights that the user needs for
// this verb. Returns other errors unchanged.
Error with_needed_rights(const Arguments& arguments, Error error);

// The command that grants `access` to the keys from `key` up to `end`, or without an end, to the
// keys that begin with `key`.
std::string grant_command(const std::string& access, const std::string& key,
                          const std::string& end = {});
// Verb::needed_rights of a verb that only reads.
std::string rights_of_reader(const summary::Recipe& recipe, const std::string& item);

}  // namespace conclave::cli
