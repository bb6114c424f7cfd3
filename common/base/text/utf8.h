#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace conclave {

// The length of the character with which `bytes` begin; 0 if that is not UTF-8 (RFC 3629).
inline std::size_t utf8_character_bytes(std::string_view bytes) {
  if (bytes.empty()) return 0;
  const auto first = static_cast<unsigned char>(bytes.front());
  if (first < 0x80) return 1;
  const std::size_t size = first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
  if (first < 0xc2 || first > 0xf4 || bytes.size() < size) return 0;
  // The second byte rules out overlong forms, surrogates, and numbers above U+10FFFF.
  unsigned low = first == 0xe0 ? 0xa0 : first == 0xf0 ? 0x90 : 0x80;
  unsigned high = first == 0xed ? 0x9f : first == 0xf4 ? 0x8f : 0xbf;
  for (std::size_t i = 1; i < size; ++i, low = 0x80, high = 0xbf) {
    const auto next = static_cast<unsigned char>(bytes[i]);
    if (next < low || next > high) return 0;
  }
  return size;
}

// Replaces each byte that is not UTF-8 by U+FFFD. Protobuf writes any bytes into a `string` field,
// but then refuses to read the whole message; readers of JSON and Prometheus are as strict.
inline std::string as_utf8(std::string_view bytes) {
  std::string text;
  text.reserve(bytes.size());
  while (!bytes.empty()) {
    const std::size_t size = utf8_character_bytes(bytes);
    text += size > 0 ? bytes.substr(0, size) : "\xef\xbf\xbd";
    bytes.remove_prefix(size > 0 ? size : 1);
  }
  return text;
}

inline bool is_utf8(std::string_view bytes) {
  return as_utf8(bytes) == bytes;
}

// Whether the byte is a control character of ASCII, such as the end of a line.
inline bool is_ascii_control(char byte) {
  return static_cast<unsigned char>(byte) < ' ' || byte == '\x7f';
}

}  // namespace conclave
