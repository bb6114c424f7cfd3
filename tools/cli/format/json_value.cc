#include "conclave/cli/format/json_value.h"

#include <algorithm>

#include <nlohmann/json.hpp>

#include "conclave/base/text/utf8.h"

namespace conclave::cli {
namespace {

// The library takes only UTF-8. So it gets this character for each byte that is none, and a letter
// behind it tells such a stand-in from the character itself.
constexpr std::string_view kReplacement = "\xef\xbf\xbd";
constexpr char kStandIn = 's';
constexpr char kItself = 'i';

std::string with_stand_ins(std::string_view text) {
  std::string out;
  out.reserve(text.size());
  for (std::size_t at = 0; at < text.size();) {
    const std::size_t length = utf8_character_bytes(text.substr(at));
    const std::string_view letter = length == 0 ? kReplacement : text.substr(at, length);
    out += letter;
    if (letter == kReplacement) out += length == 0 ? kStandIn : kItself;
    at += std::max<std::size_t>(length, 1);
  }
  return out;
}

// Changes the escapes in which the library and Go differ, and takes the stand-ins out.
std::string with_escapes_of_go(std::string_view json) {
  constexpr std::pair<std::string_view, std::string_view> kChanges[] = {
      {"\\\\", "\\\\"}, {"\\b", "\\u0008"}, {"\\f", "\\u000c"},
      {"<", "\\u003c"}, {">", "\\u003e"},   {"&", "\\u0026"}};
  std::string out;
  out.reserve(json.size() + 1);
  for (;;) {
    const auto plain =
        static_cast<std::size_t>(std::ranges::find_if(json,
                                                      [](char byte) {
                                                        return byte == '\\' || byte == '<' ||
                                                               byte == '>' || byte == '&' ||
                                                               byte == kReplacement[0];
                                                      }) -
                                 json.begin());
    out += json.substr(0, plain);
    json.remove_prefix(plain);
    if (json.empty()) return out;
    if (json.starts_with(kReplacement)) {
      out += json[kReplacement.size()] == kStandIn ? "\\ufffd" : kReplacement;
      json.remove_prefix(kReplacement.size() + 1);
      continue;
    }
    const auto* change = std::ranges::find_if(
        kChanges, [json](const auto& each) { return json.starts_with(each.first); });
    const bool stays = change == std::end(kChanges);
    out += stays ? json.substr(0, 1) : change->second;
    json.remove_prefix(stays ? 1 : change->first.size());
  }
}

}  // namespace

// NOLINTNEXTLINE(bugprone-exception-escape): the library's destructor allocates
struct Json::Value {
  nlohmann::ordered_json json;
};

Json::Json() : value_(std::make_unique<Value>()) {}
Json::Json(std::string_view text) : Json() {
  value_->json = with_stand_ins(text);
}
Json::Json(bool value) : Json() {
  value_->json = value;
}
Json::Json(double number) : Json() {
  value_->json = number;
}
Json::Json(std::int64_t number) : Json() {
  value_->json = number;
}
Json::Json(std::uint64_t number) : Json() {
  value_->json = number;
}
Json::Json(Json&& other) noexcept = default;
Json& Json::operator=(Json&& other) noexcept = default;
Json::~Json() = default;

Json Json::object() {
  Json empty;
  empty.value_->json = nlohmann::ordered_json::object();
  return empty;
}

Json Json::array() {
  Json empty;
  empty.value_->json = nlohmann::ordered_json::array();
  return empty;
}

Json& Json::add(std::string_view name, Json value) & {
  auto& members = value_->json.get_ref<nlohmann::ordered_json::object_t&>();
  // Left to itself, the vector would grow by copying the values, since their names are constant.
  if (members.size() == members.capacity()) {
    nlohmann::ordered_json::object_t larger;
    larger.reserve(std::max<std::size_t>(2 * members.size(), 6));
    for (auto& [its_name, its_value] : members) larger.emplace_back(its_name, std::move(its_value));
    members.swap(larger);
  }
  members.emplace_back(with_stand_ins(name), std::move(value.value_->json));
  return *this;
}

void Json::push(Json value) {
  value_->json.push_back(std::move(value.value_->json));
}

std::string Json::text() const {
  return with_escapes_of_go(value_->json.dump());
}

}  // namespace conclave::cli
