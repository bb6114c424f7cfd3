#include "conclave/cli/format/text.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "conclave/base/text/format.h"
#include "conclave/base/text/numbers.h"
#include "conclave/base/text/terminal_text.h"
#include "conclave/base/text/utf8.h"
#include "conclave/session/key_part.h"

namespace conclave::cli {
namespace {

// The characters that Go writes as a backslash and a letter, and those letters.
constexpr std::string_view kEscaped = "\"\\\a\b\f\n\r\t\v";
constexpr std::string_view kEscapeLetters = "\"\\abfnrtv";

}  // namespace

std::string go_quoted(std::string_view text) {
  std::string out = "\"";
  for (std::size_t at = 0; at < text.size();) {
    const char letter = text[at];
    const std::size_t length = utf8_character_bytes(text.substr(at));
    if (const std::size_t escape = kEscaped.find(letter); escape != std::string_view::npos) {
      out += {'\\', kEscapeLetters[escape]};
    } else if (length == 0 || (length == 1 && (letter < 0x20 || letter == 0x7f))) {
      out += hex_bytes(text.substr(at, 1));
    } else {
      out += text.substr(at, length);
    }
    at += std::max<std::size_t>(length, 1);
  }
  return out + '"';
}

std::string hex_bytes(std::string_view bytes) {
  std::string out;
  for (const char& byte : bytes) out.append("\\x").append(hex_encoded({&byte, 1}));
  return out;
}

std::string lease_text(std::int64_t lease) {
  return session::hex16(static_cast<std::uint64_t>(lease));
}

std::string human_size(std::uint64_t bytes) {
  constexpr const char* units[] = {"B", "kB", "MB", "GB", "TB", "PB", "EB"};
  if (bytes < 10) return formatted("{} B", bytes);
  std::size_t unit = 0;
  double value = static_cast<double>(bytes);
  while (value >= 1000 && unit < 6) {
    value /= 1000;
    ++unit;
  }
  value = std::floor(value * 10 + 0.5) / 10;
  return formatted("{:.{}f} {}", value, value < 10 ? 1 : 0, units[unit]);
}

std::string with_detail(std::string line, const std::string& detail) {
  const std::size_t command = line.find(" conclave ", line.find("; "));
  line.insert(command == line.npos ? line.size() : line.rfind("; ", command), detail);
  return line;
}

std::string detail_field(std::string label, std::string_view value) {
  constexpr std::size_t kColumn = 12;
  std::string text;
  while (!value.empty()) {
    // A progress display ends its lines with CR alone.
    const std::string_view line = value.substr(0, value.find_first_of("\r\n"));
    value.remove_prefix(line.size());
    value.remove_prefix(value.starts_with("\r\n") ? 2 : std::min<std::size_t>(value.size(), 1));
    label.resize(line.empty() ? label.size() : kColumn, ' ');
    text += std::exchange(label, {}) + without_steering(as_utf8(line), "\t") + "\n";
  }
  return text;
}

}  // namespace conclave::cli
