#pragma once

#include <concepts>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

namespace conclave::cli {

// The JSON that the command prints. Members keep the order in which they are added, integers keep
// all 64 bits, and a text may hold any bytes. Only json_value.cc includes the JSON library, which
// is slow to compile.
//
//   Json out = Json::object().add("name", name).add("holders", Json::array(holders, holder_json));
//   if (frozen) out.add("frozen", true);
//   return print(out.line());
class Json {
 public:
  // Texts, numbers and booleans turn into Json by themselves.
  // NOLINTBEGIN(google-explicit-constructor)
  Json();  // null
  Json(std::string_view text);
  Json(const std::string& text) : Json(std::string_view(text)) {}
  Json(const char* text) : Json(std::string_view(text)) {}
  Json(bool value);
  Json(double number);
  Json(std::int64_t number);
  Json(std::uint64_t number);
  template <std::signed_integral Number>
  Json(Number number) : Json(static_cast<std::int64_t>(number)) {}
  template <std::unsigned_integral Number>
  Json(Number number) : Json(static_cast<std::uint64_t>(number)) {}
  // NOLINTEND(google-explicit-constructor)
  Json(Json&& other) noexcept;
  Json& operator=(Json&& other) noexcept;
  ~Json();

  static Json object();
  static Json array();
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
  Json& add(std::string_view name, Json value) &;
  Json add(std::string_view name, Json value) && { return std::move(add(name, std::move(value))); }
  // Of an array.
  void push(Json value);

  // Without blanks, and escaped as by Go, so that it equals what etcdctl prints: also & < >, and
  // each byte that is no UTF-8 as \ufffd.
  std::string text() const;
  std::string line() const { return text() + '\n'; }

 private:
  struct Value;
  std::unique_ptr<Value> value_;
};

}  // namespace conclave::cli
