#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "conclave/cli/args/input_rules.h"
#include "conclave/cli/args/parse.h"

namespace conclave::cli {

// One value for each time that the flag is given. The flag must have Flag::items_have_commas.
inline std::vector<std::string> values_of(const Arguments& arguments, std::string_view flag) {
  if (!arguments.has(flag)) return {};
  const std::string all = arguments.text(flag);
  const std::vector<std::string_view> values = parts_of(all, '\0');
  return {values.begin(), values.end()};
}

}  // namespace conclave::cli
