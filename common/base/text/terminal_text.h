#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include <absl/strings/str_cat.h>

#include "conclave/base/text/utf8.h"

// Keeps untrusted text from controlling the terminal that shows it ("steering" it).
namespace conclave {

// Returns the code point of the first character if it is a control character, changes the direction
// of writing, or breaks the line.
inline std::optional<char32_t> steering_character(std::string_view bytes) {
  const std::size_t size = utf8_character_bytes(bytes);
  if (size == 0) return std::nullopt;  // other encodings, such as Shift JIS, pass unchanged
  char32_t code = static_cast<unsigned char>(bytes.front());
  if (size > 1) code &= 0x7fU >> size;
  for (const char byte : bytes.substr(1, size - 1))
    code = code << 6U | (static_cast<unsigned char>(byte) & 0x3fU);
  const auto is_within = [code](char32_t low, char32_t high) {
    return code >= low && code <= high;
  };
  const bool steers = code < ' ' || is_within(0x7f, 0x9f) || code == 0x61c ||
                      is_within(0x200e, 0x200f) || is_within(0x2028, 0x202e) ||
                      is_within(0x2066, 0x2069);
  return steers ? std::optional(code) : std::nullopt;
}

// "\u202e", as in JSON.
inline std::string unicode_escape(char32_t code) {
  return absl::StrCat("\\u", absl::Hex(std::uint32_t{code}, absl::kZeroPad4));
}

// Replaces each character that steering_character() finds with "?", unless it is in `kept`.
inline std::string without_steering(std::string_view bytes, std::string_view kept = {}) {
  std::string text;
  while (!bytes.empty()) {
    const std::size_t size = std::max<std::size_t>(utf8_character_bytes(bytes), 1);
    const bool stays = !steering_character(bytes) || kept.find(bytes.front()) != kept.npos;
    text += stays ? bytes.substr(0, size) : "?";
    bytes.remove_prefix(size);
  }
  return text;
}

// Returns the beginning of bad input in double quotes, for an error message. Control characters
// (see steering_character()) and invalid UTF-8 become escapes, so that the reader can see them.
inline std::string quoted_excerpt(std::string_view bytes) {
  constexpr std::size_t kLongest = 100;
  std::string text;
  while (!bytes.empty() && text.size() < kLongest) {
    const std::size_t size = utf8_character_bytes(bytes);
    if (const std::size_t at = std::string_view("\t\n\r").find(bytes.front()); at < 3) {
      text += {'\\', "tnr"[at]};
    } else if (size == 0) {
      text += "\\x" + unicode_escape(static_cast<unsigned char>(bytes.front())).substr(4);
    } else if (const std::optional<char32_t> code = steering_character(bytes)) {
      text += unicode_escape(*code);
    } else {
      text += bytes.substr(0, size);
    }
    bytes.remove_prefix(std::max<std::size_t>(size, 1));
  }
  return '"' + text + (bytes.empty() ? "\"" : "…\"");
}

}  // namespace conclave
