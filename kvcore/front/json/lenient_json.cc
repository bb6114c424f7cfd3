#include "conclave/front/json/lenient_json.h"

#include <algorithm>
#include <cstddef>

#include "conclave/base/text/numbers.h"

namespace conclave::front {
namespace {

constexpr std::string_view kLenientBlanks = " \t\r\n\v\f";

bool is_decimal_digit(char each) {
  return each >= '0' && each <= '9';
}

bool begins_bare_name(char each) {
  return (each >= 'a' && each <= 'z') || (each >= 'A' && each <= 'Z') || each == '_' || each == '$';
}

// The first character that is no blank; NUL if there is none.
char next_mark(std::string_view text) {
  const std::size_t at = text.find_first_not_of(kLenientBlanks);
  return at == std::string_view::npos ? '\0' : text[at];
}

void append_escaped(char character, std::string& json) {
  if (static_cast<unsigned char>(character) < ' ') {
    json += "\\u00" + hex_encoded({&character, 1});
  } else {
    if (character == '"') json += '\\';
    json += character;
  }
}

// Copies the string with which `text` begins, and returns its length there.
std::size_t copy_string(std::string_view text, std::string& json) {
  json += '"';
  for (std::size_t at = 1; at < text.size(); ++at) {
    if (text[at] == text.front()) {
      json += '"';
      return at + 1;
    }
    if (text[at] != '\\' || at + 1 == text.size()) {
      append_escaped(text[at], json);
    } else if (const char escaped = text[++at];
               std::string_view("\\bfnrtu").find(escaped) != std::string_view::npos) {
      json += {'\\', escaped};
    } else {
      append_escaped(escaped == 'v' ? '\v' : escaped, json);
    }
  }
  return text.size();
}

// Copies the word with which `text` begins, in quotes if it is a name, and returns its length.
std::size_t copy_word(std::string_view text, std::string& json) {
  const auto end = std::ranges::find_if_not(
      text, [](char each) { return begins_bare_name(each) || is_decimal_digit(each); });
  const std::string_view word(text.begin(), end);
  const char* const quote = next_mark(text.substr(word.size())) == ':' ? "\"" : "";
  json.append(quote).append(word).append(quote);
  return word.size();
}

}  // namespace

std::string as_standard_json(std::string_view text) {
  std::string json;
  json.reserve(text.size());
  bool follows_value = false;
  while (!text.empty()) {
    const char first = text.front();
    const bool is_blank = kLenientBlanks.find(first) != std::string_view::npos;
    std::size_t taken = 1;
    if (first == '"' || first == '\'') {
      taken = copy_string(text, json);
    } else if (begins_bare_name(first)) {
      taken = copy_word(text, json);
    } else if (first == ',' && follows_value) {
      const char next = next_mark(text.substr(1));
      json += next == '}' || next == ']' ? ' ' : ',';
    } else if (first == '.' && (text.size() == 1 || !is_decimal_digit(text[1]))) {
      json += ".0";
    } else {
      json += is_blank ? ' ' : first;
    }
    if (!is_blank) follows_value = std::string_view("{[,:").find(first) == std::string_view::npos;
    text.remove_prefix(taken);
  }
  return json;
}

}  // namespace conclave::front
