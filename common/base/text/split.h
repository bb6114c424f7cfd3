#pragma once

#include <algorithm>
#include <string_view>
#include <vector>

// The results point into the text, which must outlive them.
namespace conclave {

// Removes the text up to and including the first separator, and returns the part before that
// separator. If there is no separator, it takes the whole text.
//
//   while (!text.empty()) handle_line(take_until(text, '\n'));
inline std::string_view take_until(std::string_view& text, char separator) {
  const std::string_view part = text.substr(0, text.find(separator));
  text.remove_prefix(std::min(part.size() + 1, text.size()));
  return part;
}

// All parts between separators, also empty ones: "a,,b," has four parts, and "" has one.
inline std::vector<std::string_view> split_at(std::string_view text, char separator) {
  std::vector<std::string_view> parts;
  while (text.find(separator) != std::string_view::npos) {
    parts.push_back(take_until(text, separator));
  }
  parts.push_back(text);
  return parts;
}

}  // namespace conclave
