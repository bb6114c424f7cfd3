#pragma once

#include <string>
#include <string_view>

namespace conclave {

// The text with the capital letters of ASCII in lower case, whatever the locale is.
inline std::string lower_cased(std::string_view text) {
  std::string lower(text);
  for (char& c : lower) c = c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
  return lower;
}

}  // namespace conclave
