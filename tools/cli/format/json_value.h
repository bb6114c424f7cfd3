#pragma once

#include <concepts>
#include <string>
#include <string_view>
#include <utility>

namespace conclave::cli {

// Builds the JSON that the command prints. An object's members keep their insertion order, integers
// keep all 64 bits, and a string may hold any bytes.
//
//   Json out = Json::object().add("name", name).add("holders", Json::array(holders, holder_json));
//   if (frozen) out.add("frozen", true);
//   return print(out.line());
class Json {
 public:
  // NOLINTBEGIN(google-explicit-constructor)
  Json() = default;  // constructs the JSON value null
  Json(std::string_view text);
  Json(const std::string& text) : Json(std::string_view(text)) {}
  Json(const char* text) : Json(std::string_view(text)) {}
  Json(bool value) : text_(value ? "true" : "false") {}
  template <std::integral Number>
  Json(Number number) : text_(std::to_string(number)) {}
  Json(double number) = delete;  // a double would otherwise convert to bool
  // NOLINTEND(google-explicit-constructor)

  static Json object() { return written_as("{}"); }
  static Json array() { return written_as("[]"); }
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

  // Adds a member. This value must be an object that has no member called `name` yet.
  Json& add(std::string_view name, const Json& value) &;
  Json add(std::string_view name, const Json& value) && { return std::move(add(name, value)); }
  // Appends an item. This value must be an array.
  void push(const Json& value) { append(value.text_, ']'); }

  // Returns compact JSON. To match etcdctl's output, it escapes & < > as Go does, and prints bytes
  // that are not UTF-8 as \ufffd. Characters that could control a terminal are escaped too.
  std::string text() const { return text_; }
  std::string line() const { return text_ + '\n'; }

 private:
  static Json written_as(std::string text);
  void append(std::string_view item, char closing);

  std::string text_ = "null";
};

}  // namespace conclave::cli
