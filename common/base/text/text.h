#pragma once

#include <algorithm>
#include <cctype>
#include <string_view>

#include <absl/strings/ascii.h>

namespace conclave {

// The text without the white space of ASCII around it.
inline std::string_view trimmed(std::string_view text) {
  const absl::string_view rest = absl::StripAsciiWhitespace({text.data(), text.size()});
  return {rest.data(), rest.size()};
}

// True if every character is a letter, a digit or one of `marks`, and so also for an empty text.
inline bool is_alphanumeric_or(std::string_view text, std::string_view marks) {
  return std::ranges::all_of(text, [marks](char c) {
    return std::isalnum(static_cast<unsigned char>(c)) != 0 || marks.find(c) != marks.npos;
  });
}

}  // namespace conclave
