#pragma once

#include <string>
#include <string_view>

namespace conclave::front {

// Rewrites the forms of JavaScript that scripts use in hand-written requests as standard JSON:
// single quotes, names without quotes, a comma after the last item, a number that ends with its
// point, and any escape or control character in a string. All other text stays as it is, for the
// parser to judge. Takes time in proportion to the text.
std::string as_standard_json(std::string_view text);

}  // namespace conclave::front
