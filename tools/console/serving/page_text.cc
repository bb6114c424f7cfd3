#include "conclave/console/serving/page_text.h"

#include "conclave/base/text/utf8.h"

namespace conclave::console {
namespace {

// The escape characters U+10FE80 to U+10FEFF are F4 8F, then BA or BB, then one more byte.
bool is_stand_in(std::string_view text) {
  return text.size() >= 4 && (text.starts_with("\xf4\x8f\xba") || text.starts_with("\xf4\x8f\xbb"));
}

}  // namespace

std::string page_text(std::string_view bytes) {
  std::string text;
  text.reserve(bytes.size());
  while (!bytes.empty()) {
    const std::size_t size = is_stand_in(bytes) ? 0 : utf8_character_bytes(bytes);
    if (size > 0) {
      text += bytes.substr(0, size);
    } else {
      const auto byte = static_cast<unsigned char>(bytes.front());
      text += "\xf4\x8f";
      text += static_cast<char>(0xb8 | byte >> 6);
      text += static_cast<char>(0x80 | (byte & 0x3f));
    }
    bytes.remove_prefix(size > 0 ? size : 1);
  }
  return text;
}

std::string bytes_of_page_text(std::string_view text) {
  std::string bytes;
  while (!text.empty()) {
    const bool stands_in = is_stand_in(text);
    bytes += stands_in ? static_cast<char>((text[2] & 0x03) << 6 | (text[3] & 0x3f)) : text.front();
    text.remove_prefix(stands_in ? 4 : 1);
  }
  return bytes;
}

}  // namespace conclave::console
