#pragma once

#include <concepts>
#include <string>
#include <string_view>
#include <utility>

namespace conclave::cli {

// The JSON that the command prints. Members keep the order in which they are added, integers keep
// all 64 bits, and a text may hold any bytes.
//
//   Json out = Json::object().add("name", name).add("holders", Json::array(holders, holder_json));
//   if (frozen) out.add("frozen", true);
//   return print(out.line());
class Json {
 public:
  // Texts, numbers and booleans turn into Json by themselves.
  // NOLINTBEGIN(google-explicit-constructor)
  Json() = default;  // null
  Json(std::string_view text);
  Json(const std::string& text) : Json(std::string_view(text)) {}
  Json(const char* text) : Json(std::string_view(text)) {}
  Json(bool value) : text_(value ? "true" : "false") {}
  template <std::integral Number>
  Json(Number number) : text_(std::to_string(number)) {}
  Json(double number) = delete;  // it would become a boolean
  // NOLINTEND(google-explicit-constructor)

  static Json object() { return written_as("{}"); }
  static Json array() { return written_as("[]"); }
  // Of the items themselves, or of what `to_json` makes of each.
  template <class Items>
  static Json array(const Items& items) {
    return array(items, [](const auto& item) { return Json(item); });
  }
  template <class Items, class ToJson>
  static Json array(const Items& items, const ToJson& to_json) {
    Json all = array();
    for (const auto& item : items) all.push(to_json(item));
    return all;
  }

  // Of an object, which must not have this name yet.
  Json& add(std::string_view name, const Json& value) &;
  Json add(std::string_view name, const Json& value) && { return std::move(add(name, value)); }
  // Of an array.
  void push(const Json& value) { append(value.text_, ']'); }

  // Without blanks, and escaped as by Go, so that it equals what etcdctl prints: also & < >, and
  // each byte that is no UTF-8 as \ufffd. Characters that could steer a terminal are escaped too.
  std::string text() const { return text_; }
  std::string line() const { return text_ + '\n'; }

 private:
  static Json written_as(std::string text);
  void append(std::string_view item, char closing);

  std::string text_ = "null";
};

}  // namespace conclave::cli
