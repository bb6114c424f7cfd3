#include "conclave/cli/format/text.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <cstdio>

#include "conclave/base/bytes.h"
#include "conclave/base/text/utf8.h"

namespace conclave::cli {
namespace {

constexpr char kDigits[] = "0123456789abcdef";

std::string formatted(const char* format, double value) {
  std::array<char, 64> text{};
  std::snprintf(text.data(), text.size(), format, value);
  return text.data();
}

void append_hex_byte(std::string& out, char byte) {
  const auto value = static_cast<unsigned char>(byte);
  out += "\\x";
  out += kDigits[value >> 4];
  out += kDigits[value & 0xf];
}

}  // namespace

std::string go_quoted(std::string_view text) {
  std::string out = "\"";
  for (std::size_t at = 0; at < text.size();) {
    const char letter = text[at];
    const std::size_t length = utf8_character_bytes(text.substr(at));
    if (length > 1) {
      out.append(text.substr(at, length));
      at += length;
      continue;
    }
    switch (letter) {
      case '"':
        out += "\\\"";
        break;
      case '\\':
        out += "\\\\";
        break;
      case '\a':
        out += "\\a";
        break;
      case '\b':
        out += "\\b";
        break;
      case '\f':
        out += "\\f";
        break;
      case '\n':
        out += "\\n";
        break;
      case '\r':
        out += "\\r";
        break;
      case '\t':
        out += "\\t";
        break;
      case '\v':
        out += "\\v";
        break;
      default:
        if (length == 0 || letter < 0x20 || letter == 0x7f) {
          append_hex_byte(out, letter);
        } else {
          out += letter;
        }
    }
    ++at;
  }
  return out + '"';
}

std::string hex_bytes(std::string_view bytes) {
  std::string out;
  for (const char byte : bytes) append_hex_byte(out, byte);
  return out;
}

std::string lease_text(std::int64_t lease) {
  const std::string digits = hex(static_cast<std::uint64_t>(lease));
  return std::string(16 - digits.size(), '0') + digits;
}

std::string human_size(std::uint64_t bytes) {
  constexpr const char* units[] = {"B", "kB", "MB", "GB", "TB", "PB", "EB"};
  if (bytes < 10) return std::to_string(bytes) + " B";
  std::size_t unit = 0;
  double value = static_cast<double>(bytes);
  while (value >= 1000 && unit < 6) {
    value /= 1000;
    ++unit;
  }
  value = std::floor(value * 10 + 0.5) / 10;
  return formatted(value < 10 ? "%.1f " : "%.0f ", value) + units[unit];
}

}  // namespace conclave::cli
