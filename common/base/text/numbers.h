#pragma once

#include <charconv>
#include <concepts>
#include <optional>
#include <string>
#include <string_view>

#include <absl/strings/escaping.h>

namespace conclave {

// The integer that the whole text spells. Returns nothing if the text is empty, if it has anything
// but digits (and a leading minus, for a signed type), or if the number does not fit the type.
template <std::integral T>
std::optional<T> parse_integer(std::string_view text, int base = 10) {
  T number{};
  const auto [stop, error] = std::from_chars(text.data(), text.data() + text.size(), number, base);
  if (error != std::errc() || stop != text.data() + text.size()) return std::nullopt;
  return number;
}

// The integer with which the text begins; 0 if there is none, or if it does not fit the type.
template <std::integral T>
T leading_integer(std::string_view text, int base = 10) {
  T number{};
  std::from_chars(text.data(), text.data() + text.size(), number, base);
  return number;
}

// Two lower-case hexadecimal digits for each byte.
inline std::string hex_encoded(std::string_view bytes) {
  return absl::BytesToHexString({bytes.data(), bytes.size()});
}

}  // namespace conclave
