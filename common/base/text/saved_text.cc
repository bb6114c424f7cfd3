#include "conclave/base/text/saved_text.h"

#include <cstdint>

#include <absl/strings/str_replace.h>
#include <iconv.h>

#include "conclave/base/text/input.h"

namespace conclave {
namespace {

bool has_utf16_mark(std::string_view bytes) {
  return bytes.starts_with("\xff\xfe") || bytes.starts_with("\xfe\xff");
}

std::string from_utf16(std::string_view bytes) {
  iconv_t converter = ::iconv_open("UTF-8", "UTF-16");
  if (reinterpret_cast<std::intptr_t>(converter) == -1) return std::string(bytes);
  std::string text(2 * bytes.size(), '\0');
  char* in = const_cast<char*>(bytes.data());
  char* out = text.data();
  std::size_t unread = bytes.size();
  std::size_t room = text.size();
  ::iconv(converter, &in, &unread, &out, &room);
  ::iconv_close(converter);
  return unread == 0 ? text.substr(0, text.size() - room) : std::string(bytes);
}

}  // namespace

std::string saved_text(std::string_view bytes) {
  std::string text = has_utf16_mark(bytes) ? from_utf16(bytes) : std::string(bytes);
  if (text.starts_with(kByteOrderMark)) text.erase(0, kByteOrderMark.size());
  return absl::StrReplaceAll(text, {{"\r\n", "\n"}, {"\r", "\n"}});
}

Result<void> check_encoding(std::string_view text) {
  if (!has_utf16_mark(text) && !text.contains('\0')) return {};
  return Error{Errc::invalid_argument, "it is in UTF-16, or is no text; save it as UTF-8"};
}

}  // namespace conclave
