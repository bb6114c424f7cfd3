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

std::string percent_encoded(std::string_view text) {
  constexpr std::string_view kHex = "0123456789ABCDEF";
  std::string encoded;
  encoded.reserve(text.size());
  for (const char character : text) {
    const auto byte = static_cast<unsigned char>(character);
    if (byte >= ' ' && byte <= '~' && byte != '%') {
      encoded += character;
    } else {
      encoded += {'%', kHex[byte >> 4], kHex[byte & 15]};
    }
  }
  return encoded;
}

std::string percent_decoded(std::string_view text) {
  std::string decoded;
  decoded.reserve(text.size());
  while (!text.empty()) {
    const bool may_be_encoded = text[0] == '%' && text.size() >= 3;
    const auto byte =
        may_be_encoded ? parse_integer<unsigned char>(text.substr(1, 2), 16) : std::nullopt;
    decoded += byte ? static_cast<char>(*byte) : text[0];
    text.remove_prefix(byte ? 3 : 1);
  }
  return decoded;
}

}  // namespace conclave::front
