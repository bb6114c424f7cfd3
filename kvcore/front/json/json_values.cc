#include "conclave/front/json/json_values.h"

#include <algorithm>

namespace conclave::front {

void JsonValues::add(std::string_view bytes) {
  text_.erase(0, begin_);
  seen_ -= begin_;
  begin_ = 0;
  text_.append(bytes);
  skip_blanks();
}

void JsonValues::skip_blanks() {
  if (seen_ > begin_) return;  // within a value
  begin_ = seen_ = std::min(text_.find_first_not_of(" \t\r\n", begin_), text_.size());
}

std::optional<std::string> JsonValues::next() {
  for (; seen_ < text_.size(); ++seen_) {
    const char byte = text_[seen_];
    if (is_in_string_) {
      if (is_escaped_) {
        is_escaped_ = false;
      } else if (byte == '\\') {
        is_escaped_ = true;
      } else if (byte == '"') {
        is_in_string_ = false;
      }
    } else if (byte == '"') {
      is_in_string_ = true;
    } else if (byte == '{' || byte == '[') {
      ++depth_;
    } else if ((byte == '}' || byte == ']') && --depth_ <= 0) {
      ++seen_;
      std::string value = text_.substr(begin_, seen_ - begin_);
      begin_ = seen_;
      depth_ = 0;
      skip_blanks();
      return value;
    }
  }
  return std::nullopt;
}

}  // namespace conclave::front
