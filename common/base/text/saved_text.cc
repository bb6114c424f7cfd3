#include "conclave/base/text/saved_text.h"

#include <cstdint>

#include "conclave/base/text/input.h"

namespace conclave {
namespace {

void append_utf8(std::string& text, std::uint32_t point) {
  constexpr std::uint32_t kLeads[] = {0x00, 0xc0, 0xe0, 0xf0};
  int more = point < 0x80 ? 0 : point < 0x800 ? 1 : point < 0x10000 ? 2 : 3;
  text += static_cast<char>(kLeads[more] | (point >> (6 * more)));
  while (more-- > 0) text += static_cast<char>(0x80 | ((point >> (6 * more)) & 0x3f));
}

std::string from_utf16(std::string_view bytes, bool is_big_endian) {
  const auto unit_at = [&](std::size_t at) -> std::uint32_t {
    const auto first = static_cast<unsigned char>(bytes[at]);
    const auto second = static_cast<unsigned char>(bytes[at + 1]);
    return is_big_endian ? first * 256U + second : second * 256U + first;
  };
  std::string text;
  for (std::size_t at = 0; at + 1 < bytes.size(); at += 2) {
    std::uint32_t point = unit_at(at);
    if (point >> 10 == 0x36 && at + 3 < bytes.size() && unit_at(at + 2) >> 10 == 0x37) {
      at += 2;
      point = 0x10000 + ((point & 0x3ff) << 10) + (unit_at(at) & 0x3ff);
    }
    append_utf8(text, point);
  }
  return text;
}

std::string decoded(std::string_view bytes) {
  if (bytes.size() < 2) return std::string(bytes);
  if (bytes.starts_with("\xfe\xff") || bytes[0] == '\0') return from_utf16(bytes, true);
  if (bytes.starts_with("\xff\xfe") || bytes[1] == '\0') return from_utf16(bytes, false);
  return std::string(bytes);
}

}  // namespace

std::string saved_text(std::string_view bytes) {
  const std::string utf8 = decoded(bytes);
  std::string text;
  text.reserve(utf8.size());
  for (std::size_t at = utf8.starts_with(kByteOrderMark) ? kByteOrderMark.size() : 0;
       at < utf8.size(); ++at) {
    const bool is_pair = utf8[at] == '\r' && at + 1 < utf8.size() && utf8[at + 1] == '\n';
    if (!is_pair) text += utf8[at] == '\r' ? '\n' : utf8[at];
  }
  return text;
}

}  // namespace conclave
