#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/result.h"

namespace conclave::client {

struct Assignment {
  std::string name;  // empty for a line that is not understood
  std::string value;
  int line_number = 0;
  bool has_bad_syntax = false;      // such as a command or an open quote
  bool has_unset_variable = false;  // directly, or through a variable that is set above
  bool is_used_below = false;       // as $NAME
};

// Reads a file of shell variables, without running anything; docs/install.md has the format.
// $NAME is taken from the lines above, or else from `environment`. What cannot be resolved stays in
// the value as it was written. Pure.
// Errors: invalid_argument: the text, or what its variables stand for, exceeds a limit.
Result<std::vector<Assignment>> assignments_in(
    std::string_view text,
    const std::function<std::optional<std::string>(const std::string& name)>& environment);

}  // namespace conclave::client
