#include "conclave/base/text/format.h"

namespace conclave::format_detail {

std::string format_any(std::string_view pattern, std::format_args values) {
  return std::vformat(pattern, values);
}

}  // namespace conclave::format_detail
