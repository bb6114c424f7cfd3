#include "conclave/cli/format/json_value.h"

#include <algorithm>

#include "conclave/base/check.h"
#include "conclave/base/text/terminal_text.h"
#include "conclave/base/text/utf8.h"

namespace conclave::cli {

Json::Json(std::string_view text) : text_("\"") {
  constexpr std::string_view kEscaped = "\"\\\n\r\t";
  constexpr std::string_view kEscapeLetters = "\"\\nrt";
  while (!text.empty()) {
    const std::size_t length = utf8_character_bytes(text);
    const auto byte = static_cast<unsigned char>(text.front());
    if (length == 0) {
      text_ += "\\ufffd";
    } else if (const std::size_t at = kEscaped.find(text.front()); at != kEscaped.npos) {
      text_ += {'\\', kEscapeLetters[at]};
    } else if (byte == '<' || byte == '>' || byte == '&') {
      text_ += unicode_escape(byte);
    } else if (const auto code = steering_character(text)) {
      text_ += unicode_escape(*code);
    } else {
      text_ += text.substr(0, length);
    }
    text.remove_prefix(std::max<std::size_t>(length, 1));
  }
  text_ += '"';
}

Json Json::written_as(std::string text) {
  Json json;
  json.text_ = std::move(text);
  return json;
}

void Json::append(std::string_view item, char closing) {
  CONCLAVE_CHECK(text_.back() == closing, "only an object has members, and only an array items");
  text_.pop_back();
  if (text_.size() > 1) text_ += ',';
  text_.append(item) += closing;
}

Json& Json::add(std::string_view name, const Json& value) & {
  append(Json(name).text_ + ':' + value.text_, '}');
  return *this;
}

}  // namespace conclave::cli
