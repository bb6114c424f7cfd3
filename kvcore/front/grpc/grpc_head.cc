#include "conclave/front/grpc/grpc_head.h"

#include "conclave/base/text/numbers.h"

namespace conclave::front {

std::optional<std::chrono::microseconds> parse_timeout(std::string_view value) {
  constexpr std::size_t kDigitsMax = 8;
  if (value.size() < 2 || value.size() > kDigitsMax + 1) return std::nullopt;
  const auto count = parse_integer<std::uint32_t>(value.substr(0, value.size() - 1));
  if (!count) return std::nullopt;
  switch (value.back()) {
    case 'H':
      return std::chrono::hours(*count);
    case 'M':
      return std::chrono::minutes(*count);
    case 'S':
      return std::chrono::seconds(*count);
    case 'm':
      return std::chrono::milliseconds(*count);
    case 'u':
      return std::chrono::microseconds(*count);
    case 'n':
      return std::chrono::ceil<std::chrono::microseconds>(std::chrono::nanoseconds(*count));
    default:
      return std::nullopt;
  }
}

}  // namespace conclave::front
