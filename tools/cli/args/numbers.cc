#include "conclave/base/text/numbers.h"

#include <cstdint>

#include "conclave/cli/args/parse.h"

namespace conclave::cli {

std::optional<std::int64_t> parse_number(std::string_view text) {
  return parse_integer<std::int64_t>(text);
}

std::optional<std::uint64_t> parse_member(std::string_view text) {
  return parse_integer<std::uint64_t>(text, 16);
}

std::optional<std::int64_t> parse_lease(std::string_view text) {
  const auto value = parse_member(text);
  if (!value) return std::nullopt;
  return static_cast<std::int64_t>(*value);
}

}  // namespace conclave::cli
